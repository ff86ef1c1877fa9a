#!/usr/bin/env bash
# Copies the data of this Compose project's nodes to a folder, or back. All nodes are stopped for it.
#
#   ./backup.sh save DIR        one archive for each data or index directory; then the nodes start again
#   ./backup.sh restore DIR     into new, empty volumes; then the nodes start
#
# It ends with an error, and says why, unless everything was copied.
set -euo pipefail

fail() {
    echo "backup.sh: $*" >&2
    exit 1
}

usage() {
    sed -n 's/^# \{0,1\}//; 2,7p' "$0" >&2
    exit 2
}

# Docker's plugin, or the program of its own that it was before.
compose() {
    if docker compose version >/dev/null 2>&1; then docker compose "$@"; else docker-compose "$@"; fi
}

# A line for each data directory: container, directory, name of its archive.
directories() {
    local id service dir
    for id in $(compose ps -a -q); do
        service=$(docker inspect --format '{{index .Config.Labels "com.docker.compose.service"}}' "$id")
        for dir in $(docker inspect --format '{{range .Mounts}}{{println .Destination}}{{end}}' "$id"); do
            case $dir in /data* | /index*) echo "$id $dir $service${dir//\//-}.tar" ;; esac
        done
    done
}

# Whether a directory of a container has data: every disk in use has a marker.
has_data() {
    docker cp "$1:$2/esker.marker" - >/dev/null 2>&1 || docker cp "$1:$2/esker.disk" - >/dev/null 2>&1
}

# The nodes that are started again, however this ends.
running=()

save() {
    local id dir file found
    found=$(directories)
    [ -n "$found" ] || fail "this project has no nodes: docker compose ps -a"
    while read -r id dir file; do
        [ ! -e "$target/$file" ] || fail "$target/$file is there already"
        has_data "$id" "$dir" || fail "there is no data in $dir of container $id"
    done <<<"$found"
    mkdir -p "$target"
    for id in $(cut -d ' ' -f 1 <<<"$found" | sort -u); do
        if [ "$(docker inspect --format '{{.State.Running}}' "$id")" = true ]; then running+=("$id"); fi
    done
    # Not by Compose: it starts nothing again that belongs to a profile, such as node4.
    if [ "${#running[@]}" -gt 0 ]; then
        trap 'docker start "${running[@]}" >/dev/null' EXIT
        docker stop -t 60 "${running[@]}" >/dev/null
    fi
    while read -r id dir file; do
        docker cp "$id:$dir/." - >"$target/$file"
        echo "saved $file"
    done <<<"$found"
}

restore() {
    local id dir file found
    compose up --no-start
    found=$(directories)
    [ -n "$found" ] || fail "this project has no nodes: docker compose ps -a"
    while read -r id dir file; do
        [ -s "$target/$file" ] || fail "$target/$file is missing"
        if has_data "$id" "$dir"; then fail "there is data in $dir of container $id already"; fi
    done <<<"$found"
    for file in "$target"/*.tar; do
        [[ $found$'\n' == *" ${file##*/}"$'\n'* ]] ||
            fail "no container is for $file: if it has a profile, name that in .env (COMPOSE_PROFILES=node4)"
    done
    while read -r id dir file; do
        docker cp - "$id:$dir" <"$target/$file"
        echo "restored $file"
    done <<<"$found"
    compose up -d
}

[ "$#" -eq 2 ] || usage
target=$(realpath -m "$2")
cd "$(dirname "$0")"
umask 077
case $1 in
    save) save ;;
    restore) restore ;;
    *) usage ;;
esac
