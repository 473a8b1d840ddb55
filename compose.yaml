# A broker on an S3 server, with Prometheus and Grafana, to try on one machine: docker compose up --build
#
#   Kafka 127.0.0.1:9092   console http://127.0.0.1:9644   Grafana http://127.0.0.1:3000   Prometheus http://127.0.0.1:9090
#   S3 http://127.0.0.1:7070, with the tables in s3://bayou/data/topics/
#
# compose.minio.yaml puts MinIO in the place of the S3 server.
# The keys below are public and nothing else asks for a password, so all ports are published to this machine only.
name: bayou

services:
  s3:
    image: versity/versitygw:v1.8.0
    # Each folder of /data is a bucket.
    entrypoint: [sh, -c, mkdir -p /data/bayou && exec versitygw --port :7070 --health /health posix /data]
    environment:
      ROOT_ACCESS_KEY: &access-key bayou
      ROOT_SECRET_KEY: &secret-key bayou-secret
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, 'http://127.0.0.1:7070/health']
      interval: 2s
      retries: 30
    ports: ['127.0.0.1:7070:7070']
    volumes: ['s3-data:/data']

  bayou:
    build: .
    image: bayou:0.12.0
    pull_policy: build
    read_only: true
    # For SQL.
    volumes: ['/tmp']
    depends_on:
      s3: { condition: service_healthy }
    environment:
      BAYOU_STORE: s3://bayou/data
      # Clients on this machine use 127.0.0.1:9092, and other services of this file bayou:19092.
      BAYOU_LISTENERS: HOST://0.0.0.0:9092,SERVICES://0.0.0.0:19092
      BAYOU_ADVERTISED_LISTENERS: HOST://127.0.0.1:9092,SERVICES://bayou:19092
      BAYOU_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,SERVICES:PLAINTEXT
      BAYOU_HTTP_API: write
      # The fields of JSON, Avro and Protobuf keys are columns too.
      BAYOU_TABLE_KEY_FORMAT: auto
      # For readers of tables on this machine.
      BAYOU_STORE_S3_ADVERTISED_ENDPOINT: http://127.0.0.1:7070
      AWS_ENDPOINT_URL: http://s3:7070
      AWS_REGION: us-east-1
      AWS_ACCESS_KEY_ID: *access-key
      AWS_SECRET_ACCESS_KEY: *secret-key
    ports: ['127.0.0.1:9092:9092', '127.0.0.1:9644:9644']
    # Longer than shutdown.timeout.ms.
    stop_grace_period: 30s

  prometheus:
    image: prom/prometheus:v3.13.0
    ports: ['127.0.0.1:9090:9090']
    volumes:
      - ./examples/compose/prometheus.yaml:/etc/prometheus/prometheus.yml:ro
      - ./helm/bayou/files/alerts.yaml:/etc/prometheus/alerts.yaml:ro

  grafana:
    image: grafana/grafana:13.0.1
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: 'true'
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/bayou.json
    ports: ['127.0.0.1:3000:3000']
    volumes:
      - ./examples/compose/grafana-datasources.yaml:/etc/grafana/provisioning/datasources/bayou.yaml:ro
      - ./examples/compose/grafana-dashboards.yaml:/etc/grafana/provisioning/dashboards/bayou.yaml:ro
      - ./helm/bayou/files/dashboard.json:/etc/grafana/dashboards/bayou.json:ro

volumes:
  s3-data:
