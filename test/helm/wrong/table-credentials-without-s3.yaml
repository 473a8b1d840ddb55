# expect: tableCredentials requires a store.url that starts with s3
tableCredentials: { enabled: true }
