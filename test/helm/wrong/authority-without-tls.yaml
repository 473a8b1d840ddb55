# expect: store.ca requires a bucket
store: { url: 's3://lake', endpoint: 'http://minio:9000', ca: { existingSecret: company } }
