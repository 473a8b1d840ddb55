# expect: with autoscaling, replicas \(\d+\) must be between 1 and autoscaling.maxReplicas
replicas: 5
store: { url: s3://lake }
autoscaling: { enabled: true, maxReplicas: 4 }
