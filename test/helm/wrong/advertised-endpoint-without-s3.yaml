# expect: store.advertisedEndpoint is for s3
store: { url: 'gs://lake', advertisedEndpoint: 'http://127.0.0.1:9000' }
