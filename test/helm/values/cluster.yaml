replicas: 3
store: { url: s3://lake/kafka }
external: { enabled: true, type: NodePort, firstNodePort: 31090 }
networkPolicy: { enabled: true, kafka: [{ ipBlock: { cidr: 10.0.0.0/8 } }] }
