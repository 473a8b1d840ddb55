# expect: tableCredentials is for s3
tableCredentials: { enabled: true }
