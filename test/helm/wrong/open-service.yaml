# expect: Set service.loadBalancerSourceRanges
{ service: { type: LoadBalancer }, listeners: { kafka: { protocol: SSL } }, tls: { existingSecret: certificate } }
