# Three nodes, Prometheus and Grafana, for trying varve on one machine. There is no TLS and no login,
# so all ports are published on loopback only. See docs/operations/deployment.md.
name: varve

x-node: &node
  image: ${VARVE_IMAGE:-varve}
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  ulimits:
    nofile: 65536

x-settings: &settings
  VARVE_INSECURE: "true"
  VARVE_KAFKA_LISTEN: 0.0.0.0:9092
  VARVE_HTTP_LISTEN: 0.0.0.0:8080
  VARVE_CLUSTER_LISTEN: 0.0.0.0:7400
  VARVE_CLUSTER_PEERS: varve1:7400,varve2:7400,varve3:7400

services:
  varve1:
    <<: *node
    environment:
      <<: *settings
      VARVE_CLUSTER_ADVERTISE: varve1:7400
      VARVE_KAFKA_ADVERTISE: 127.0.0.1:9092
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:8080:8080"]
    volumes: ["varve1:/var/lib/varve"]

  varve2:
    <<: *node
    environment:
      <<: *settings
      VARVE_CLUSTER_ADVERTISE: varve2:7400
      VARVE_KAFKA_ADVERTISE: 127.0.0.1:9093
    ports: ["127.0.0.1:9093:9092", "127.0.0.1:8081:8080"]
    volumes: ["varve2:/var/lib/varve"]

  varve3:
    <<: *node
    environment:
      <<: *settings
      VARVE_CLUSTER_ADVERTISE: varve3:7400
      VARVE_KAFKA_ADVERTISE: 127.0.0.1:9094
    ports: ["127.0.0.1:9094:9092", "127.0.0.1:8082:8080"]
    volumes: ["varve3:/var/lib/varve"]

  prometheus:
    image: prom/prometheus:v2.53.0
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../../docs/reference/alerts.yml:/etc/prometheus/alerts.yml:ro

  grafana:
    image: grafana/grafana:11.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/varve.json
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana-source.yml:/etc/grafana/provisioning/datasources/prometheus.yml:ro
      - ../../docs/reference/grafana-broker.json:/etc/grafana/dashboards/varve.json:ro

volumes:
  varve1:
  varve2:
  varve3:
