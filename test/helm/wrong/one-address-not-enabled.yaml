# expect: external.address requires external.enabled
{ store: { url: s3://lake }, external: { address: 'kafka.example.com:9092' } }
