# expect: Set serviceMonitor.basicAuth, or http.metrics.public
config: { http.auth: basic }
serviceMonitor: { enabled: true }
