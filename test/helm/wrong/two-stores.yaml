# expect: To use an existing MinIO server, remove minio.enabled
minio: { enabled: true }
store: { url: 's3://lake/prod' }
