replicas: 2
store: { url: s3://lake/kafka }
listeners: { kafka: { protocol: SASL_SSL } }
tls: { certManager: { issuerRef: { name: platform } } }
external:
  enabled: true
  host: 'kafka-{id}.example.com'
  annotations: { external-dns.alpha.kubernetes.io/hostname: 'kafka-{id}.example.com' }
