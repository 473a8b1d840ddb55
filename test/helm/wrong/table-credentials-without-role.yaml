# expect: tableCredentials needs roleArn
store: { url: 's3://lake' }
tableCredentials: { enabled: true }
