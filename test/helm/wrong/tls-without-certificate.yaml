# expect: tls\.existingSecret or tls\.certManager is required for SSL
listeners: { kafka: { protocol: SSL } }
