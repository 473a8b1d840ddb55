# expect: tableCredentials requires tableCredentials.roleArn
store: { url: 's3://lake' }
tableCredentials: { enabled: true }
