# expect: retention.ms for topic orders in quotes
topics: [{ name: orders, configs: { retention.ms: 9223372036854775807 } }]
