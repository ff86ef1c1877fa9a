# One server with four disks, of which any may fail. Large objects are erasure-coded.
#
#   cp .env.example .env       fill in the root keys and the disks, and set COMPOSE_FILE=disks.yml
#   docker compose up -d
#
# docs/docker.md tells the rest.

services:
  esker:
    extends:
      file: single.yml
      service: esker
    environment:
      # For another disk, add a path here and a volume below.
      ESKER_DISK: /data,/data-2,/data-3,/data-4
      ESKER_ALLOW_SHARED_DEVICE: ${ESKER_ALLOW_SHARED_DEVICE:-false}
      ESKER_ERASURE: ${ESKER_ERASURE:-auto}
      ESKER_ACCEPT_SINGLE_PARITY: ${ESKER_ACCEPT_SINGLE_PARITY:-false}
    volumes:
      - ${HOST_DISK_1:?set it in .env, see .env.example}:/data
      - ${HOST_DISK_2:?set it in .env, see .env.example}:/data-2
      - ${HOST_DISK_3:?set it in .env, see .env.example}:/data-3
      - ${HOST_DISK_4:?set it in .env, see .env.example}:/data-4

volumes:
  state:
