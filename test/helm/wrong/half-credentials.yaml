# expect: must be set together
store: { url: s3://bayou, credentials: { accessKeyId: b } }
