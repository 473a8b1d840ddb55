# expect: ClusterIP requires external.address
{ store: { url: s3://lake }, external: { enabled: true, type: ClusterIP } }
