# expect: advertise and node.id can be set only for a single broker
{ replicas: 2, store: { url: s3://lake }, advertise: "kafka.example.com:9092" }
