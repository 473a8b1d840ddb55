replicas: 2
store: { url: s3://lake/scaled }
autoscaling: { enabled: true, maxReplicas: 6 }
external: { enabled: true, host: 'broker-{id}.example.com', loadBalancerSourceRanges: [0.0.0.0/0] }
