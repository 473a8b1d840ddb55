# expect: the network policy blocks the scrapes
networkPolicy: { enabled: true, kafka: [{ ipBlock: { cidr: 10.0.0.0/8 } }] }
serviceMonitor: { enabled: true }
