# expect: external.host must contain
{ store: { url: s3://lake }, external: { enabled: true, host: kafka.example.com } }
