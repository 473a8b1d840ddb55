# expect: Set external.loadBalancerSourceRanges
{ store: { url: s3://lake }, external: { enabled: true, address: 'kafka.example.com:9092' } }
