# expect: external.host needs
{ store: { url: s3://lake }, external: { enabled: true, host: kafka.example.com } }
