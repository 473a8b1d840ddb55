# expect: retension
derived: [{ name: a, sql: FROM b, configs: { retension.ms: 1 } }]
