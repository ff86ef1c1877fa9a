# The long run, each part on a machine of its own.
name: Nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: |
          parts=$(cargo xtask parts --json)
          echo "parts=$parts" >>"$GITHUB_OUTPUT"

  long:
    needs: list
    strategy:
      fail-fast: false
      # Leaves runners for changes.
      max-parallel: 10
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    uses: ./.github/workflows/verify.yml
    with:
      part: ${{ matrix.part }}
