# expect: additional properties.*replicaCount
replicaCount: 3
