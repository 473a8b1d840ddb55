# Replaces the S3 server of compose.yaml by MinIO, for trials: docker compose -f compose.yaml -f compose.minio.yaml up --build
#
#   S3 http://127.0.0.1:9000, with the tables in s3://bayou/data/topics/
services:
  s3:
    build: scripts/minio-image
    image: bayou-minio:20260212
    pull_policy: build
    # Each folder of /data is a bucket.
    entrypoint: [sh, -c, 'mkdir -p /data/bayou && exec minio server --quiet --address 0.0.0.0:7070 /data']
    environment:
      MINIO_ROOT_USER: bayou
      MINIO_ROOT_PASSWORD: bayou-secret
      MINIO_BROWSER: 'off'
      MINIO_UPDATE: 'off'
    healthcheck:
      test: [CMD, curl, -fsS, 'http://127.0.0.1:7070/minio/health/cluster']
    ports: ['127.0.0.1:9000:7070']
    volumes: ['minio-data:/data']

  bayou:
    environment:
      BAYOU_STORE_S3_ADVERTISED_ENDPOINT: http://127.0.0.1:9000

volumes:
  minio-data:
