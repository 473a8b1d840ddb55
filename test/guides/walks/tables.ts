import { produce } from './walk.ts'
import type { Walks } from './walk.ts'

export const walks: Walks = {
  async 'docs/COLUMNS.md'(reader) {
    await reader.sh('bayou serve --store s3://bucket')
    await reader.block('"placed"', { prints: /fr\W+3\.5\W+2026-03-01T10:00:00Z/ })
    await reader.inline('bayou table orders', { soon: /all rows have their columns[^]*amount\W+double/ })
    await reader.block('"amount":"unknown"', {
      replace: ['FROM orders"', 'FROM orders" || echo refused'],
      prints: /amount is not always a number: "unknown" at partition 0, offset 1[^]*sum\(TRY_CAST\(amount AS DOUBLE\)\)[^]*refused/,
    })
    await reader.inline('bayou table orders', { soon: /some values of "amount" have a different type/ })

    await reader.block('bayou topics create traces')
    const span = { name: 'checkout', startTimeUnixNano: '1700000000000000000', endTimeUnixNano: '1700000000250000000' }
    await reader.sh(produce('traces', `'${JSON.stringify({ resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] })}'`))
    await reader.block('GROUP BY span.name', { soon: /'checkout', .*250000/ })

    await reader.sh('bayou topics create events')
    await reader.block('kafka-configs.sh')
    await reader.sh(produce('events', `'{"country":"fr","amount":3.5}'`))
    await reader.run('sql', "SELECT country, amount FROM delta_scan('s3://bucket/topics/events')", { soon: /'fr', 3\.5/ })
    await reader.sh('bayou topics describe payments', { prints: /bayou\.key\.format\W+schema/ })
  },

  async 'docs/CDC.md'(reader) {
    reader.save('bayou.yaml', 'topic.defaults')
    await reader.inline('bayou serve --config')
    const change = (op, before, after) =>
      `${JSON.stringify({ id: (after ?? before).id })}|${JSON.stringify({ before, after, op, source: { connector: 'postgresql' } })}\n`
    const changes = [
      change('c', null, { id: 1, customer: 'ada', total: 19.9 }),
      change('c', null, { id: 2, customer: 'bob', total: 5 }),
      change('c', null, { id: 3, customer: 'eve', total: 42.5 }),
      change('u', null, { id: 1, customer: 'ada', total: 24.9 }),
      change('d', { id: 2 }, null),
    ]
    const send = topic => reader.sh(`kcat -b 127.0.0.1:9092 -P -K '|' -t ${topic}`, { input: changes.join('') })
    await send('shop.public.orders')
    await reader.block('FROM current.shop.public.orders', { soon: /1,ada,24\.9\s+3,eve,42\.5/ })
    await reader.inline('bayou table', { soon: /current\/shop\.public\.orders/ })

    await reader.block('bayou table accept', { prints: /has no flaw/ })

    await send('crm.public.customers')
    await reader.block('bayou topics alter')
    await reader.sh('bayou table crm.public.customers', { soon: /current\/crm\.public\.customers/ })
  },

  async 'docs/DERIVED.md'(reader) {
    const event = `'{"date": "2024-08-23 04:52:13.066217 -0400", "message": "0"}'`
    await reader.sh(`bayou serve\n${produce('timezone1', event)}\n${produce('timezone2', event)}`)
    await reader.block('bayou derive create', { prints: /with 1 partition\.[^]*(\{"utc_ms":1724403133066,"message":"0"\}\n){2}/ })
    await reader.sh(`echo 'a|{"id":1,"total":2,"email":"a@example.org"}' | bayou produce orders -K '|'`)
    for (const [at, query] of reader.text('NULL AS key').trim().split('\n').entries())
      await reader.sh(`bayou derive create form${at} '${query}'`)
  },

  async 'docs/VIEWS.md'(reader) {
    await reader.sh('bayou serve --store s3://bucket')
    await reader.block('kafkajs')
    await reader.block('bayou view create', { prints: /2026-03-01,de,2\s+2026-03-01,fr,7/ })
    await reader.block('delta_scan', { prints: /'de', 2\)[^]*'fr', 7\)/ })
    await reader.block('kafkajs')
    await reader.block('delta_scan', { soon: /'de', 4\)[^]*'fr', 14\)/ })
  },

  async 'docs/SCHEMAS.md'(reader) {
    await reader.sh('bayou serve')
    // The first use of the registry, and of the catalog below, can fail on a busy machine.
    await reader.block('bayou schemas register', { soon: /orders-value\W+1\W+1\W+AVRO/ })
    await reader.block('"compatibility"', { prints: /^\{"compatibility":"FULL"\}/ })
  },

  async 'docs/CATALOGS.md'(reader) {
    await reader.sh(`bayou serve\n${produce('orders', `'{"country":"fr","amount":3.5}'`)}`)
    await reader.block('RestCatalog', { soon: /\[\{'country': 'fr', 'amount': 3\.5\}\]/ })
  },
}
