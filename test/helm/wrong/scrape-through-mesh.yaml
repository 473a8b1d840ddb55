# expect: the network policy blocks the scrapes
networkPolicy: { enabled: true, kafka: [{ ipBlock: { cidr: 10.0.0.0/8 } }], meshPorts: [15008] }
serviceMonitor: { enabled: true }
config: { http.auth: basic, http.metrics.public: true }
