# One broker with Prometheus and Grafana. `ringlog generate compose` writes this file together with those that it names.
#
# Nothing here has a login, so the ports are open on 127.0.0.1 only.
#
#   Kafka clients   localhost:9092 on the host, ringlog:19092 in other containers
#   admin port      http://localhost:9644
#   Grafana         http://localhost:3000
#   alerts          http://localhost:9090/alerts
name: ringlog

services:
  ringlog:
    # packaging/build.sh builds the image, and `docker load` reads it.
    image: ${RINGLOG_IMAGE:-localhost/ringlog:0.1.1}
    environment:
      RINGLOG_LISTENERS: HOST://:9092,CONTAINERS://:19092
      RINGLOG_ADVERTISED_LISTENERS: HOST://127.0.0.1:9092,CONTAINERS://ringlog:19092
      RINGLOG_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT
      RINGLOG_INTER_BROKER_LISTENER_NAME: CONTAINERS
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9644:9644
    volumes:
      - ringlog:/var/lib/ringlog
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
  ringlog:
  prometheus:
