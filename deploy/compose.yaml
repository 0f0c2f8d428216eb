# Three secure Pawl nodes on one machine. It needs Docker Compose 2.24 or later.
#
#   docker build --tag localhost/pawl:0.6.0 ..     # or set PAWL_IMAGE to an image in your registry
#   docker compose up --detach --wait
#   docker compose cp pawl-1:/keys ./keys     # keep this copy: the volumes cannot be read without it
#   pawl login https://127.0.0.1:8080 --keys ./keys
#
# To add Prometheus (port 9090), Grafana (3000) and Jaeger (16686):
#
#   docker compose --env-file monitoring.env up --detach --wait
#
# Put more settings of the nodes, such as PAWL_BACKUP and its credentials, into the file pawl.env.
name: pawl

x-container: &container
  # The prefix "localhost/" prevents a pull from Docker Hub. This image gets access to the cluster key.
  image: ${PAWL_IMAGE:-localhost/pawl:0.6.0}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  restart: unless-stopped
  # A shutdown takes at most 30 seconds.
  stop_grace_period: 40s
  # Pawl sizes its heap from this limit.
  mem_limit: ${PAWL_MEMORY:-2g}
  tmpfs: [/tmp]
  env_file:
    - {path: pawl.env, required: false}
  depends_on:
    init: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD, pawl, ready]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 2m

x-settings: &settings
  PAWL_DATA: /data
  PAWL_KEYS: /keys
  PAWL_LISTEN: 0.0.0.0:8080
  PAWL_PEER_LISTEN: 0.0.0.0:7401
  PAWL_METRICS_LISTEN: 0.0.0.0:9090
  PAWL_JOIN: pawl-1:7401,pawl-2:7401,pawl-3:7401
  PAWL_EXPECT: "3"
  PAWL_AUTO_JOIN: "true"
  PAWL_GOSSIP: "false"
  # For the health check, and for commands that run with "docker compose exec".
  PAWL_ADDR: 127.0.0.1:8080
  OTEL_EXPORTER_OTLP_ENDPOINT: ${PAWL_OTLP_ENDPOINT:-}
  PAWL_TRACE_URL: ${PAWL_TRACE_URL:-}

services:
  # Creates the keys at the first start, and changes nothing later. The volume is mounted at /data because
  # a new volume takes its owner from the image's directory, and only /data belongs to the image's user.
  init:
    <<: *container
    command: [init, /data, --if-missing]
    network_mode: none
    volumes: ["keys:/data"]

  pawl-1:
    <<: *node
    environment:
      <<: *settings
      PAWL_ADVERTISE: pawl-1:8080
      PAWL_PEER_ADVERTISE: pawl-1:7401
    ports: ["127.0.0.1:8080:8080"]
    volumes: ["data-1:/data", "keys:/keys:ro"]

  pawl-2:
    <<: *node
    environment:
      <<: *settings
      PAWL_ADVERTISE: pawl-2:8080
      PAWL_PEER_ADVERTISE: pawl-2:7401
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["data-2:/data", "keys:/keys:ro"]

  pawl-3:
    <<: *node
    environment:
      <<: *settings
      PAWL_ADVERTISE: pawl-3:8080
      PAWL_PEER_ADVERTISE: pawl-3:7401
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["data-3:/data", "keys:/keys:ro"]

  prometheus:
    image: prom/prometheus:v3.5.0
    profiles: [monitoring]
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    configs:
      - {source: prometheus, target: /etc/prometheus/prometheus.yml}
    volumes:
      - ./monitoring/alerts.yaml:/etc/prometheus/alerts.yaml:ro
      - prometheus:/prometheus

  grafana:
    image: grafana/grafana:12.1.1
    profiles: [monitoring]
    restart: unless-stopped
    ports: ["127.0.0.1:3000:3000"]
    environment:
      # Anybody on this machine can view the dashboards, and nobody can log in.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_AUTH_BASIC_ENABLED: "false"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/cluster.json
      # No telemetry and no downloads.
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_NEWS_NEWS_FEED_ENABLED: "false"
      GF_PLUGINS_PREINSTALL_DISABLED: "true"
      GF_PLUGINS_PUBLIC_KEY_RETRIEVAL_DISABLED: "true"
      GF_SECURITY_DISABLE_GRAVATAR: "true"
    configs:
      - {source: grafana-datasources, target: /etc/grafana/provisioning/datasources/pawl.yaml}
      - {source: grafana-dashboards, target: /etc/grafana/provisioning/dashboards/pawl.yaml}
    volumes:
      - ./monitoring/dashboards:/etc/grafana/dashboards:ro

  # Jaeger keeps traces in memory only.
  jaeger:
    image: jaegertracing/jaeger:2.10.0
    profiles: [monitoring]
    restart: unless-stopped
    # Workers on this machine can send their own spans to port 4318.
    ports: ["127.0.0.1:16686:16686", "127.0.0.1:4318:4318"]

volumes:
  keys:
  data-1:
  data-2:
  data-3:
  prometheus:

configs:
  prometheus:
    content: |
      global:
        scrape_interval: 15s
        evaluation_interval: 15s
      rule_files: [alerts.yaml]
      scrape_configs:
        - job_name: pawl
          static_configs:
            - targets: ["pawl-1:9090", "pawl-2:9090", "pawl-3:9090"]
  grafana-datasources:
    content: |
      apiVersion: 1
      datasources:
        - {name: Prometheus, type: prometheus, access: proxy, url: "http://prometheus:9090", isDefault: true}
  grafana-dashboards:
    content: |
      apiVersion: 1
      providers:
        - {name: pawl, type: file, options: {path: /etc/grafana/dashboards}}
