# expect: external.address \(\S+:0\) must have a port
{ store: { url: s3://lake }, external: { enabled: true, address: 'kafka.example.com:0' } }
