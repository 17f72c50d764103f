# Three nodes with Prometheus and Grafana. Each is a broker and a controller, and the cluster begins once all three are up.
# `ringlog generate compose --cluster` writes this file together with those that it names.
#
# Nothing here has a login, so the ports are open on 127.0.0.1 only.
#
#   Kafka clients   localhost:9092,localhost:9093,localhost:9094 on the host
#                   ringlog-1:19092,ringlog-2:19092,ringlog-3:19092 in other containers
#   admin ports     http://localhost:9644, 9645 and 9646
#   Grafana         http://localhost:3000
#   alerts          http://localhost:9090/alerts
#
# The project of a single node has another name, so the two share no container and no volume.
name: ringlog-cluster

x-settings: &settings
  RINGLOG_LISTENERS: HOST://:9092,CONTAINERS://:19092,CONTROLLER://:9093
  RINGLOG_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT,CONTROLLER:PLAINTEXT
  RINGLOG_INTER_BROKER_LISTENER_NAME: CONTAINERS
  RINGLOG_CONTROLLER_LISTENER_NAMES: CONTROLLER
  RINGLOG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: ringlog-1:9093,ringlog-2:9093,ringlog-3:9093
  RINGLOG_DEFAULT_REPLICATION_FACTOR: 3
  RINGLOG_MIN_INSYNC_REPLICAS: 2
  # For commands in the container, where the addresses of HOST lead nowhere.
  RINGLOG_SERVER: localhost:19092

x-node: &node
  # packaging/build.sh builds the image, and `docker load` reads it.
  image: ${RINGLOG_IMAGE:-localhost/ringlog:0.1.1}
  security_opt:
    # Optional. Docker's own profile refuses io_uring, so the broker would use epoll.
    - seccomp=./seccomp.json
    - no-new-privileges:true
  cap_drop: [ALL]
  read_only: true
  ulimits:
    memlock: -1
    nofile: 524288
  stop_grace_period: 2m
  restart: unless-stopped

services:
  ringlog-1:
    <<: *node
    environment:
      <<: *settings
      RINGLOG_NODE_ID: 1
      RINGLOG_ADVERTISED_LISTENERS: HOST://127.0.0.1:9092,CONTAINERS://ringlog-1:19092,CONTROLLER://ringlog-1:9093
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9644:9644
    volumes:
      - ringlog-1:/var/lib/ringlog

  ringlog-2:
    <<: *node
    environment:
      <<: *settings
      RINGLOG_NODE_ID: 2
      RINGLOG_ADVERTISED_LISTENERS: HOST://127.0.0.1:9093,CONTAINERS://ringlog-2:19092,CONTROLLER://ringlog-2:9093
    ports:
      - 127.0.0.1:9093:9092
      - 127.0.0.1:9645:9644
    volumes:
      - ringlog-2:/var/lib/ringlog

  ringlog-3:
    <<: *node
    environment:
      <<: *settings
      RINGLOG_NODE_ID: 3
      RINGLOG_ADVERTISED_LISTENERS: HOST://127.0.0.1:9094,CONTAINERS://ringlog-3:19092,CONTROLLER://ringlog-3:9093
    ports:
      - 127.0.0.1:9094:9092
      - 127.0.0.1:9646:9644
    volumes:
      - ringlog-3:/var/lib/ringlog

  prometheus:
    image: docker.io/prom/prometheus:v3.5.0
    ports:
      - 127.0.0.1:9090:9090
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro,z
      - ./alerts.yml:/etc/prometheus/alerts.yml:ro,z
      - prometheus:/prometheus
    restart: unless-stopped

  grafana:
    image: docker.io/grafana/grafana:12.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_BASIC_ENABLED: "false"
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/ringlog.json
    ports:
      - 127.0.0.1:3000:3000
    volumes:
      - ./grafana/datasources.yml:/etc/grafana/provisioning/datasources/ringlog.yml:ro,z
      - ./grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/ringlog.yml:ro,z
      - ./grafana/ringlog.json:/etc/grafana/dashboards/ringlog.json:ro,z
    restart: unless-stopped

volumes:
  ringlog-1:
  ringlog-2:
  ringlog-3:
  prometheus:
