# Three nodes behind a load balancer, on one machine: to try a cluster, and a pattern for several machines.
#
#   cp .env.example .env       fill in the secrets
#   docker compose up -d
#   docker compose --profile monitoring up -d      with Prometheus and Grafana
#   docker compose --profile node4 up -d           with a fourth node, which joins
#
# docs/docker.md tells the rest.

x-service: &service
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: {max-size: 20m, max-file: "5"}

x-node: &node
  <<: *service
  image: ${ESKER_IMAGE:-esker:latest}
  # Requests under way may take 30 s (ESKER_DRAIN_TIMEOUT), after the load balancer had time to notice; the rest is for
  # handing over and for closing what is on disk.
  stop_grace_period: 60s
  # Whether it can serve. Compose shows it, and waits for it where it is asked to; it does not act on it.
  healthcheck:
    test: [CMD, /usr/bin/esker, health, --address, "127.0.0.1:9001"]
    interval: 5s
    timeout: 6s
    retries: 3
  ulimits:
    nofile: {soft: 16384, hard: 16384}

x-environment: &environment
  ESKER_ROOT_ACCESS_KEY: ${ESKER_ROOT_ACCESS_KEY:?set it in .env, see .env.example}
  ESKER_ROOT_SECRET_KEY: ${ESKER_ROOT_SECRET_KEY:?set it in .env, see .env.example}
  ESKER_CLUSTER_SECRET: ${ESKER_CLUSTER_SECRET:?set it in .env, see .env.example}
  ESKER_CLUSTER_LISTEN: 0.0.0.0:9100
  ESKER_REGION: ${ESKER_REGION:-us-east-1}
  ESKER_NEW_BUCKETS: ${ESKER_NEW_BUCKETS:-unversioned}
  ESKER_APPLY: ${ESKER_APPLY:-}
  ESKER_BUCKET: ${ESKER_BUCKET:-}
  # The nodes' console ports are for the load balancer and Prometheus alone.
  ESKER_CONSOLE_PAGES: "off"
  # Two disks: the first is the system's, and the second may fail alone. On a machine for each node, mount a disk at each. On
  # one file system, as here, they share its space and fail together.
  ESKER_DATA_DIR: /data,/data-2
  # As long as the load balancer takes to notice that a node is not ready.
  ESKER_STOP_NOTICE: 3s

x-founder: &founder
  <<: *environment
  # Counts at the first start only; a node that has a cluster keeps it.
  ESKER_PEERS: node1.cluster:9100,node2.cluster:9100,node3.cluster:9100
  # Records that there is a store, so that founders without their data wait instead of forming a new one.
  ESKER_STATE_DIR: /state
  ESKER_ERASURE: ${ESKER_ERASURE:-}
  ESKER_ACCEPT_SINGLE_PARITY: ${ESKER_ACCEPT_SINGLE_PARITY:-false}

services:
  node1:
    <<: *node
    hostname: node1
    environment:
      <<: *founder
      ESKER_CLUSTER_ADDRESS: node1.cluster:9100
    volumes:
      - node1-data:/data
      - node1-data-2:/data-2
      - node1-state:/state
      - ./store:/store:ro
    networks:
      clients:
      cluster: {aliases: [node1.cluster]}

  node2:
    <<: *node
    hostname: node2
    environment:
      <<: *founder
      ESKER_CLUSTER_ADDRESS: node2.cluster:9100
    volumes:
      - node2-data:/data
      - node2-data-2:/data-2
      - node2-state:/state
      - ./store:/store:ro
    networks:
      clients:
      cluster: {aliases: [node2.cluster]}

  node3:
    <<: *node
    hostname: node3
    environment:
      <<: *founder
      ESKER_CLUSTER_ADDRESS: node3.cluster:9100
    volumes:
      - node3-data:/data
      - node3-data-2:/data-2
      - node3-state:/state
      - ./store:/store:ro
    networks:
      clients:
      cluster: {aliases: [node3.cluster]}

  # Joins when it is started. The pattern for further nodes.
  node4:
    <<: *node
    profiles: [node4]
    hostname: node4
    environment:
      <<: *environment
      ESKER_JOIN: node1.cluster:9100,node2.cluster:9100,node3.cluster:9100
      ESKER_CLUSTER_ADDRESS: node4.cluster:9100
    volumes:
      - node4-data:/data
      - node4-data-2:/data-2
      - ./store:/store:ro
    networks:
      clients:
      cluster: {aliases: [node4.cluster]}

  lb:
    <<: *service
    image: ${HAPROXY_IMAGE:-haproxy:2.6}
    entrypoint: [haproxy, -W, -db, -f, /usr/local/etc/haproxy/haproxy.cfg]
    user: "65534:65534"
    # Requests under way finish.
    stop_signal: SIGUSR1
    stop_grace_period: 40s
    ulimits:
      nofile: {soft: 16384, hard: 16384}
    ports:
      - ${ESKER_PUBLISH:-127.0.0.1:9000}:9000
    volumes:
      - ./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
    networks: [clients]

  prometheus:
    <<: *service
    profiles: [monitoring]
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=15d
    ports:
      - ${PROMETHEUS_PUBLISH:-127.0.0.1:9090}:9090
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../observability/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus-data:/prometheus
    networks: [clients]

  grafana:
    <<: *service
    profiles: [monitoring]
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.1.0}
    environment:
      # Whoever reaches it may look, and nobody may change anything: so there is no password, nor a default one.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
    tmpfs: [/tmp]
    ports:
      - ${GRAFANA_PUBLISH:-127.0.0.1:3000}:3000
    volumes:
      - ./grafana/datasource.yml:/etc/grafana/provisioning/datasources/esker.yml:ro
      - ./grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/esker.yml:ro
      - ../observability/grafana/esker.json:/etc/grafana/dashboards/esker.json:ro
      - grafana-data:/var/lib/grafana
    networks: [clients]

networks:
  # Between clients, the load balancer, and the nodes' S3 and consoles.
  clients:
  # Between nodes. Nobody else has any business with them, so nothing else is here. Nodes name one
  # another `….cluster`, which is known on this network alone.
  cluster:
    internal: true

volumes:
  node1-data:
  node1-data-2:
  node1-state:
  node2-data:
  node2-data-2:
  node2-state:
  node3-data:
  node3-data-2:
  node3-state:
  node4-data:
  node4-data-2:
  prometheus-data:
  grafana-data:
