# expect: store.advertisedEndpoint requires a store.url that starts with s3
store: { url: 'gs://lake', advertisedEndpoint: 'http://127.0.0.1:9000' }
