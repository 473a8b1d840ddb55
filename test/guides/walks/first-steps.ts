import { assertRestartSkipsNothing } from '../restarted-consumer.ts'
import { serveWebSocket } from '../web-socket.ts'
import { consume, produce } from './walk.ts'
import type { Walks } from './walk.ts'

const serve = 'bayou serve'
const produceOrders = String.raw`printf '{"country":"fr","amount":3.5}\n{"country":"de","amount":2}\n{"country":"fr","amount":4}\n' | bayou produce orders`
/** The pages show the tables that a terminal gets. A pipe gets CSV. */
const totals = /^country,total\r?\nde,2\r?\nfr,7\.5\r?$/m

/** After the other pages of `inARow`, the README's table has the records of both runs of its script, with their columns. */
export async function checkFirstTable(reader: Reader): Promise<void> {
  reader.turnTo('README.md')
  await reader.block('import DeltaTable', { prints: /^\[(?:\{'offset': \d, 'country': 'fr', 'amount': 3\.5\}(?:, )?){2}\]$/m })
}

export const walks: Walks = {
  async 'README.md'(reader) {
    // Without the block's `npm ci`, which would replace the packages of this checkout, and without its tests.
    await reader.sh(/npm start.*/.exec(reader.text('npm start'))![0])
    const runQuick = () => reader.block("from 'kafkajs'", { prints: /^\{"country":"fr","amount":3\.5\}$/m })
    await runQuick()
    await reader.block('import DeltaTable', { soon: /^\[\{'offset': 0, 'country': 'fr', 'amount': 3\.5\}\]$/m })
    // A consumer that stayed in its group would make the second run wait for its session.
    await reader.sh('bayou groups describe readers', { prints: /^Members +0$/m })
    await runQuick()
    await assertRestartSkipsNothing(reader.local('127.0.0.1:9092'))
  },

  async 'docs/GETTING-STARTED.md'(reader) {
    await reader.block(`${serve}\n`)
    await reader.block('produce orders', { prints: /^0,fr,3\.5\r?\n1,de,2\r?\n2,fr,4\r?$/m })
    await reader.block('consume orders', { prints: /^\{"country":"fr","amount":3\.5\}\n\{"country":"de","amount":2\}$/m })

    const trades = ['{"symbol":"ACME","price":3.5}', '{"symbol":"ACME","price":4}']
    const closeFeed = await serveWebSocket(reader.local('127.0.0.1:9095'), trades)
    const stop = reader.beside(reader.text('new WebSocket').replace('wss://feed.example.com', 'ws://127.0.0.1:9095'))
    await reader.sh(consume('trades', 2), { soon: /"price":3\.5[^]*"price":4/ }).finally(closeFeed)
    await stop()
    reader.write('bayou.yaml', 'log.level: debug\n')
    await reader.block('# a flag')
    await reader.inline('bayou config', { prints: /^table\.flush\.interval\.ms +60000/m })
  },

  async 'docs/CONCEPTS.md'(reader) {
    await reader.sh(`bayou serve\n${produce('orders', 'first-order')}`)
    await reader.block('bayou table orders', { soon: /up to date[^]*^Rows +1$[^]*^headers +array/m })
    await reader.block('topics create clicks', { prints: /Created the topic clicks/ })
    const { version } = JSON.parse(await reader.sh('curl -sS http://127.0.0.1:9644/v1/topics/orders/versions/latest')) as {
      version: number
    }
    await reader.block('bayou offsets', { replace: ['42', String(version)], prints: /^report +orders +\d +1\b/m })
  },

  async 'docs/ENGINES.md'(reader) {
    await reader.sh('bayou serve')
    await reader.block('produce readings')
    // In a zone that would move the readings to the next day if they were in UTC.
    await reader.block('delta_scan', {
      before: "SET TimeZone = 'Europe/Berlin';",
      soon: /^\[\(0, datetime\.datetime\(2026, 3, 1, 23, 30\), 21\.5, None, .*\(2, datetime\.datetime\(2026, 3, 1, 23, 32\), None, 'n\/a', /,
    })
    await reader.inline('bayou topics alter readings')
    await reader.sh(produce('readings', `'{"key":"late"}'`))
    await reader.inline('bayou table readings', { soon: /^value_key +string/m })
    await reader.block('field.names')
    await reader.inline('bayou table readings', { soon: /^recordKey +binary[^]*^key +string/m })
    await reader.block('columns=fixed')
  },

  async 'docs/SQL.md'(reader) {
    await reader.sh(`${serve}\n${produceOrders}`)
    await reader.block('sum(amount)', { prints: totals })
    await reader.block('--since', { after: 'cat orders.csv', prints: /^timestamp,country,amount\r?\n(?:.*Z,\w\w,[\d.]+\r?\n){3}/m })
    await reader.block('count(*)', { prints: /"rows":\[\[3\]\],"truncated":false/ })
    await reader.block('rowFormat', { prints: /"rows":\[\{"amount":2\}\]/ })
  },

  async 'docs/GROUPS.md'(reader) {
    await reader.sh(`bayou serve\n${produce('jobs', 'first-job')}`)
    await reader.inline('bayou groups reset')
    await reader.block('groups describe', { prints: /^Lag +1$/m })
    await reader.block('kafka-console-share-consumer.sh', { until: /first-job/ })
    await reader.block('dlq.jobs', { prints: /Created topic dlq.jobs[^]*Completed updating config for group workers/ })
  },

  async 'docs/INCIDENTS.md'(reader) {
    const record = (time: string, id: number, total: string): string =>
      JSON.stringify({ key: `${id}`, value: `{"id":${id},"total":${total}}`, timestamp: Date.parse(`2026-12-01T${time}:00Z`) })
    reader.write(
      'orders.jsonl',
      [record('13:50', 1, '5'), record('14:05', 2, '7'), record('14:20', 3, '9'), record('14:40', 4, '3')].join('\n'),
    )
    await reader.sh('bayou serve\nbayou produce orders --records < orders.jsonl\necho failed | bayou produce orders-dead')
    await reader.sh('bayou groups reset billing --topic orders --to latest')
    await reader.block('--verbose', { prints: /^0\t1\t.*"id":2.*\n0\t2\t.*"id":3.*\n$/ })
    await reader.block('total > 8', { prints: /^\{"id":3,"total":9\}\n$/ })
    await reader.block('--set-header', { prints: /Copied 2 records from orders to orders-replay/ })
    await reader.block('--group drain', { prints: /Copied 1 record from/ })
    await reader.block('--group drain', { prints: /Copied 0 records from/ })
    await reader.block('--watch', { until: /^Lag +1$/m })
  },

  async 'docs/TROUBLESHOOTING.md'(reader) {
    await reader.sh(`bayou serve\nbayou topics create orders -c bayou.value.format=bytes\n${produceOrders}`)
    await reader.block('bayou doctor', { soon: /All brokers are ready[^]*^0 errors/m })
    await reader.inline('bayou doctor --broker', { soon: /accepts connections from this machine/ })
    await reader.inline('bayou table orders', { soon: /^Freshness +up to date[^]*^COLUMN WITH AUTO/m })
    await reader.inline('bayou topics alter orders -c bayou.table.flush')
    await reader.inline('bayou topics alter orders -c bayou.value.format')
    await reader.inline('bayou table orders', { soon: /^Typing +all rows have their columns[^]*^country +string/m })
  },

  async 'docs/HTTP-API.md'(reader) {
    await reader.sh('bayou serve')
    await reader.block('curl', { prints: /"value":"hello"[^]*"value":"hello"[^]*event: end/ })
  },
}
