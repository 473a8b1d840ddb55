# Every kind of declaration.
authorization: { enabled: true, acls: ['TOPIC:LITERAL:masked ALLOW READ * User:ann'] }
topics: [{ name: orders }]
schemas:
  - subject: orders-value
    type: PROTOBUF
    schema: |
      syntax = "proto3";
      message Order { int64 id = 1; }
derived:
  - name: masked
    owner: shop
    sql: "SELECT id, '{{ x }} # y' AS z FROM orders WHERE id > 0"
    configs: { retention.ms: 2592000000 }
views: [{ name: totals, sql: SELECT count(*) FROM orders, every: 1m }]
quotas: [{ user: <default>, limits: { producer_byte_rate: 10485760, consumer_byte_rate: null } }]
