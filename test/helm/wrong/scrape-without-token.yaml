# expect: Set serviceMonitor.authorization
extraEnv: [{ name: BAYOU_HTTP_AUTH, value: bearer }]
serviceMonitor: { enabled: true }
