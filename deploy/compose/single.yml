# One node. It is a cluster of its own, and keeps its data in one volume.
#
#   cp .env.example .env       fill in the root keys, and set COMPOSE_FILE=single.yml
#   docker compose up -d
#
# docs/docker.md tells the rest.

services:
  esker:
    image: ${ESKER_IMAGE:-esker:latest}
    hostname: esker
    environment:
      ESKER_ROOT_ACCESS_KEY: ${ESKER_ROOT_ACCESS_KEY:?set it in .env, see .env.example}
      ESKER_ROOT_SECRET_KEY: ${ESKER_ROOT_SECRET_KEY:?set it in .env, see .env.example}
      ESKER_REGION: ${ESKER_REGION:-us-east-1}
      ESKER_NEW_BUCKETS: ${ESKER_NEW_BUCKETS:-unversioned}
      ESKER_APPLY: ${ESKER_APPLY:-}
      ESKER_BUCKET: ${ESKER_BUCKET:-}
      # Records that there is a store, so that a missing volume or an unmounted disk does not become a new one.
      ESKER_STATE_DIR: /state
      ESKER_REQUIRE_DATA: ${ESKER_REQUIRE_DATA:-false}
      # Through a published port, even a browser on this machine has the bridge's address. See .env.example.
      ESKER_CONSOLE_PLAIN: ${ESKER_CONSOLE_PLAIN:-true}
      ESKER_PUBLIC_URL: ${ESKER_PUBLIC_URL:-}
    ports:
      - ${ESKER_PUBLISH:-127.0.0.1:9000}:9000
      - ${ESKER_PUBLISH_CONSOLE:-127.0.0.1:9001}:9001
    volumes:
      - data:/data
      - state:/state
      - ./store:/store:ro
    restart: unless-stopped
    # Requests under way may take 30 s (ESKER_DRAIN_TIMEOUT); the rest is for closing what is on disk.
    stop_grace_period: 60s
    # Whether it can serve. Compose shows it, and waits for it where it is asked to; it does not act on it.
    healthcheck:
      test: [CMD, /usr/bin/esker, health, --address, "127.0.0.1:9001"]
      interval: 5s
      timeout: 6s
      retries: 3
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ulimits:
      nofile: {soft: 16384, hard: 16384}
    logging:
      driver: json-file
      options: {max-size: 20m, max-file: "5"}

volumes:
  data:
  state:
