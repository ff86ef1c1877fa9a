# The server of disks.yml with its log and index on three SSDs. The four disks then hold only data, and may be spinning ones.
#
#   cp .env.example .env       fill in the root keys and all seven disks, and set COMPOSE_FILE=index-disks.yml
#   docker compose up -d
#
# docs/docker.md tells the rest.

services:
  esker:
    extends:
      file: disks.yml
      service: esker
    environment:
      # For fewer index disks, remove a path here and its volume below. docs/hardware.md says what that costs.
      ESKER_INDEX_DISK: /index,/index-2,/index-3
      ESKER_SPIN_DOWN: ${ESKER_SPIN_DOWN:-false}
    volumes:
      - ${HOST_INDEX_DISK_1:?set it in .env, see .env.example}:/index
      - ${HOST_INDEX_DISK_2:?set it in .env, see .env.example}:/index-2
      - ${HOST_INDEX_DISK_3:?set it in .env, see .env.example}:/index-3

volumes:
  state:
