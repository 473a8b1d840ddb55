# expect: pods cannot share a directory
replicas: 2
