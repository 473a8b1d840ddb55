# expect: advertise and node.id are for one broker
{ replicas: 2, store: { url: s3://lake }, advertise: "kafka.example.com:9092" }
