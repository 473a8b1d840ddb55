# expect: Remove external.host
{ store: { url: s3://lake }, external: { enabled: true, address: 'kafka.example.com:9092', host: 'kafka-{id}.example.com' } }
