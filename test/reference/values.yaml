# The values of the reference deployment. brokers.ts adds the address of the store.
replicas: 3
podManagementPolicy: Parallel
# The machines are in one zone.
zones: { rackLabel: '' }
store:
  ca: { existingConfigMap: minio-ca }
  credentials: { existingSecret: minio-keys }
serviceMonitor: { enabled: true, interval: 5s, scrapeTimeout: 5s }
prometheusRule: { enabled: true }
