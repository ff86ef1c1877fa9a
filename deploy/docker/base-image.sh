#!/usr/bin/env bash
# Makes the base of Esker's image without a registry: glibc, libgcc, CA certificates and time zones from Debian's current packages.
#
#   deploy/docker/base-image.sh IMAGE amd64|arm64 LICENCE…
#
# The packages are only unpacked, so no architecture needs an emulator. Needs apt, debian-archive-keyring and Docker.
# DEBIAN_SUITE and DEBIAN_MIRROR choose what is fetched; the suite's glibc must not be older than the binary's.
set -euo pipefail
umask 022

if [ "$#" -lt 3 ]; then
    sed -n 's/^# \{0,1\}//; 2,7p' "$0" >&2
    exit 2
fi
image=$1 architecture=$2
shift 2
suite=${DEBIAN_SUITE:-bookworm}
mirror=${DEBIAN_MIRROR:-http://deb.debian.org/debian}

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
install -D -m 644 -t "$scratch/tree/usr/share/doc/esker" "$@"
cd "$scratch"

# With lists of its own, apt leaves this machine's alone.
mkdir -p lists/partial cache empty
signed='[signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]'
printf '%s\n' "deb $signed $mirror $suite main" "deb $signed $mirror-security $suite-security main" >sources.list
apt=(apt-get -qq -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture" -o "APT::Sandbox::User=$(id -un)"
    -o "Dir::Etc::SourceList=$PWD/sources.list" -o "Dir::Etc::SourceParts=$PWD/empty" -o "Dir::Cache=$PWD/cache"
    -o "Dir::State::Lists=$PWD/lists" -o Dir::State::Status=/dev/null -o Acquire::Languages=none)
"${apt[@]}" update --error-on=any
"${apt[@]}" download base-files ca-certificates libc6 libgcc-s1 tzdata
# This one has libgcc's licence.
"${apt[@]}" download "$(dpkg-deb --field libgcc-s1_*.deb Source | cut -d' ' -f1)-base"

# Vulnerability scanners find the packages there, as in distroless images.
mkdir -p tree/var/lib/dpkg/status.d
for package in *.deb; do
    dpkg-deb --extract "$package" tree
    dpkg-deb --field "$package" >"tree/var/lib/dpkg/status.d/${package%%_*}"
done
cd tree
awk 1 usr/share/ca-certificates/mozilla/*.crt >etc/ssl/certs/ca-certificates.crt
rm -rf usr/lib/*/gconv usr/sbin usr/share/{ca-certificates,lintian,man,zoneinfo/right}
chmod 1777 tmp
printf '%s\n' 'root:x:0:0:root:/:/nonexistent' 'nonroot:x:65532:65532:nonroot:/:/nonexistent' >etc/passwd
printf '%s\n' 'root:x:0:' 'nonroot:x:65532:' >etc/group
echo 'hosts: files dns' >etc/nsswitch.conf
tar --owner=0 --group=0 -c . | docker import --message "Debian $suite" - "$image"
