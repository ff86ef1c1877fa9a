# Checks each change. The nightly workflow calls it for each part of the long run.
name: Verify

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      part:
        description: A part of the long run, as `cargo xtask parts` names it
        type: string

permissions:
  contents: read

concurrency:
  group: verify-${{ github.workflow }}-${{ github.ref }}-${{ inputs.part }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  verify:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests of upgrades build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
          init-shell: none
      - name: Free disk space
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - name: Let Kubernetes filter bridged traffic
        run: sudo modprobe br_netfilter
      # .ci/run installs Debian's packages. The tests mount file systems, create network namespaces and start a Docker daemon.
      - name: Run .ci/run as root on Debian
        env:
          PART: ${{ inputs.part }}
        run: |
          arguments=()
          if [ -n "$PART" ]; then arguments=(--long --only "$PART"); fi
          docker run --rm --init --privileged --cgroupns host \
            --volume /dev:/dev --volume /var/lib/docker --volume /tmp \
            --volume "$RUNNER_TEMP/bin/micromamba:/usr/local/bin/micromamba:ro" \
            --volume "$PWD:/src" --workdir /src rust:1.100-bookworm \
            sh -c 'git config --global safe.directory "*" && exec .ci/run "$@"' sh "${arguments[@]}"
