# expect: Set store.credentials
{ minio: { enabled: true }, listeners: { kafka: { protocol: SASL_PLAINTEXT } } }
