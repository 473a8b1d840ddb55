/** The commands against a real broker, over each of its two ports alone. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { describe, test } from 'node:test'
import { useBroker } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import { root } from '../support/source-scan.ts'
import { bayou, fails, output } from './support.ts'

const subject = useBroker(['--table-flush-interval-ms=100'])
const ports = { kafka: () => ({ BAYOU_BROKER: subject.broker.address }), http: () => ({ BAYOU_URL: subject.broker.http }) }

for (const [port, env] of Object.entries(ports)) {
  describe(`over ${port}`, () => {
    test('topics are created, described, altered, trimmed and deleted', async () => {
      const name = `${port}.orders`
      assert.equal(await output(env(), `topics create ${name} -p 2 -c retention.ms=-1`), `Created the topic ${name} with 2 partitions.\n`)
      await fails(bayou(env(), `topics create ${name}`), 1, /already exists/)
      assert.match(await output(env(), 'topics'), new RegExp(`^NAME +PARTITIONS +LEADERS\n(.*\n)*${name} +2 +0\n`))
      await fails(bayou(env(), `topics alter ${name} -p 9 -c retention.ms=soon`), 1, /retention\.ms/)
      await output(env(), `topics alter ${name} -p 3 -c bayou.value.format=json --unset retention.ms`)
      await output(env(), `produce ${name} -p 1`, { input: 'a\nb\nc\n' })
      await output(env(), `topics trim ${name} -p 1 --before 2`)
      const { partitions, records, configs } = JSON.parse(await output(env(), `topics describe ${name} --json`))
      const set = configs.flatMap((config: { source: string; name: string }) => (config.source === 'set' ? [config.name] : []))
      assert.deepEqual([partitions.length, records, set], [3, 1, ['bayou.value.format']])
      await fails(bayou(env(), `topics delete ${name} mistyped`), 1, /mistyped.*\nRun bayou topics list/)
      await fails(bayou(env(), `topics delete ${name}`, { isTerminal: true, input: '\n' }), 1, /with 1 record\? \[y\/N\] bayou: nothing/)
      await output(env(), `topics delete ${name}`, { isTerminal: true, input: 'y\n' })
      assert.equal(JSON.parse((await bayou(env(), `topics describe ${name} --json`)).error).code, 'UNKNOWN_TOPIC_OR_PARTITION')
    })

    test('lines come back byte for byte, without BOM and CR', async () => {
      const topic = `${port}.bytes`
      const input = Buffer.concat([Buffer.from('\uFEFFé\r\n\n\uFEFFa\rb\nx://u:p@h\n'), Buffer.from([0xff, 0, 0x0a]), Buffer.from('last')])
      assert.equal(JSON.parse(await output(env(), `produce ${topic} --json`, { input })).records, 6)
      const expected = Buffer.concat([Buffer.from('é\n\n\uFEFFa\rb\nx://u:p@h\n'), Buffer.from([0xff, 0, 0x0a]), Buffer.from('last\n')])
      assert.deepEqual((await bayou(env(), `consume ${topic} --from earliest --count 6`)).bytes, expected)
      assert.deepEqual((await bayou(env(), `consume ${topic} --until-end`)).bytes, expected)
      assert.equal(await output(env(), `consume ${topic} --from -1 -e`), 'last\n')
      assert.equal(await output(env(), `consume ${topic} --from 1h -n 1`), 'é\n')
      assert.equal(await output(env(), `consume ${topic} -n 0`), '')
    })

    test('keys and headers', async () => {
      await output(env(), `produce ${port}.keys -p 0 -K \\t -H from=a=b`, { input: 'k\tv\tw\nno key\n' })
      const lines = (await output(env(), `consume ${port}.keys -e --json`)).trimEnd().split('\n')
      const headers = [{ key: 'from', value: 'a=b' }]
      assert.deepEqual(
        lines.map(line => JSON.parse(line)).map(record => [record.offset, record.key, record.value, record.headers]),
        [
          [0, 'k', 'v\tw', headers],
          [1, null, 'no key', headers],
        ],
      )
    })

    test('a line is sent before the input ends, and the input keeps its order', async () => {
      const topic = `${port}.live`
      await output(env(), `topics create ${topic} -p 16`)
      const input = new PassThrough()
      const producing = output(env(), `produce ${topic}`, { input })
      for (let count = 1; count <= 3; count++) {
        input.write(`${count}\n`)
        await output(env(), `consume ${topic} --from earliest -n ${count}`)
      }
      const rest = Array.from({ length: 12_000 }, (_, index) => `${index + 4}\n`).join('')
      input.end(rest)
      await producing
      assert.equal(await output(env(), `consume ${topic} -e`), `1\n2\n3\n${rest}`)
    })

    test('a refusal ends produce at once, and it has not read far ahead', async () => {
      await output(env(), `topics create ${port}.small -c max.message.bytes=1000`)
      let chunks = 0
      const endless = new Readable({ read: () => void endless.push(`${'x'.repeat(chunks++ === 0 ? 1 : 50_000)}\n`) })
      await fails(bayou(env(), `produce ${port}.small`, { input: endless }), 1, /max\.message\.bytes/)
      assert.ok(chunks < 100, String(chunks))
      const open = new PassThrough()
      open.write(`${'x'.repeat(2000)}\n`)
      await fails(bayou(env(), `produce ${port}.small`, { input: open }), 1, /max\.message\.bytes/)
    })

    test('consume ends well when its reader has gone, and fails when the disk is full', async () => {
      await output(env(), `produce ${port}.head`, { input: 'a\n' })
      const run = (code: string) =>
        bayou(env(), `consume ${port}.head --from earliest`, { onOutput: () => Object.assign(new Error(code), { code }) })
      await fails(run('EPIPE'), 0, /^$/)
      await fails(run('ENOSPC'), 1, /cannot write the output: ENOSPC/)
    })

    test('groups are reset with a preview, described with their lag, and deleted', async () => {
      const [topic, group] = [`${port}.read`, `${port}.readers`]
      await output(env(), `produce ${topic} -p 0`, { input: 'a\nb\nc\n' })
      const lag = async () => JSON.parse(await output(env(), `groups describe ${group} --json`)).lag
      await fails(bayou(env(), `groups reset ${group} --to 1`), 1, /does not exist\n.*--topic/)
      await output(env(), `groups reset ${group} -t ${topic} -p 0 --to 1`)
      assert.match(await output(env(), `groups reset ${group} -t ${topic} -p 0 --to -1 --preview`), new RegExp(`${topic} +0 +1 +0 +3\n`))
      const refused = await bayou(env(), `groups reset ${group} --to latest`, { isTerminal: true, input: 'n\n' })
      assert.deepEqual([refused.code, refused.out.includes('FROM'), await lag()], [1, true, 2])
      assert.match(await output(env(), 'groups'), new RegExp(`${group} +classic +Empty +0 +2 +${topic}\n`))
      await output(env(), `groups reset ${group} --to latest --yes`, { isTerminal: true })
      assert.equal(await lag(), 0)
      await output(env(), `groups delete ${group}`)
      await fails(bayou(env(), `groups describe ${group}`), 1, /bayou groups list/)
    })

    test('cluster shows the brokers', async () => {
      const out = await output(env(), 'cluster')
      assert.ok(out.includes(`\n0       ${subject.broker.address}`), out)
      assert.equal(/Health +ok/.test(out), port === 'http')
    })
  })
}

test('CSV becomes JSON with keys, and lines that get no columns are named', async () => {
  const env = ports.http()
  await output(env, 'topics create sheet -p 1 -c bayou.value.format=json')
  await fails(bayou(env, 'produce sheet --csv', { input: 'id;total\n1;2\n3\n' }), 1, /line 3 has 1 field.*nothing was sent/)
  const sent = await bayou(env, 'produce sheet --key-column id', { input: 'id;total\r\n007;9,5\r\n' })
  assert.deepEqual([sent.code, sent.error], [0, 'bayou: the columns are id (text), total (number)\n'])
  const { key, value } = JSON.parse(await output(env, 'consume sheet --from earliest --count 1 --json'))
  assert.deepEqual([key, value], ['007', '{"id":"007","total":9.5}'])
  const input = Buffer.from('{"total":1}\n{"total":\n{"city":"Köln"}\n', 'latin1')
  assert.match((await bayou(env, 'produce sheet', { input })).error, /^bayou: warning: line 2 is not JSON.*\nbayou: warning: 2 of 3 lines/)
  await output(env, 'topics create untyped -c bayou.value.format=bytes')
  assert.equal((await bayou(env, 'produce untyped', { input })).error, '')
  assert.equal((await bayou(env, 'produce prose', { input: 'one\ntwo\n' })).error, '')
  assert.match(
    (await bayou(env, 'produce sheet --format lines', { input: '[{"total":1},{"total":2}]' })).error,
    /line 1 is a JSON array, which becomes a single record/,
  )
})

test('a terminal gets colours unless NO_COLOR is set, and no control character of a client', async () => {
  const env = ports.kafka()
  const text = '\u001B]0;title\u0007\u009B2J'
  await output(env, ['produce', 'controls', '-k', text], { input: Buffer.concat([Buffer.from(`${text}\n`), Buffer.from([0xff])]) })
  await output(env, ['groups', 'reset', text, '-t', 'controls', '--to', 'earliest'])
  assert.ok((await output(env, 'groups', { isTerminal: true })).startsWith('\u001B[1mGROUP'))
  for (const line of ['groups', 'groups --json', 'consume controls -e -v', 'consume controls -e --json']) {
    const out = await output({ ...env, NO_COLOR: '1' }, line, { isTerminal: true })
    assert.match(out, /\\u001b]0;title\\u0007\\u009b2J/)
    assert.doesNotMatch(out.replaceAll(/[\n\t]/g, ''), /\p{Cc}/u)
  }
  assert.match(await output(env, 'consume controls -e', { isTerminal: true }), /\n0xff\n$/)
})

test('table, offsets and cost use the HTTP port, and say so without it', async () => {
  const env = { ...ports.kafka(), ...ports.http() }
  await output(env, 'produce rows -p 0', { input: 'a\nb\n' })
  await eventually('a flush', async () => JSON.parse(await output(env, 'table rows --json')).rows === 2)
  assert.match(await output(env, 'table rows'), /delta_scan\('.*topics\/rows'\)[^]*\nvalue +binary/)
  const version = (await output(env, 'table version rows --offset 1')).trim()
  assert.match(await output(env, 'table history rows'), new RegExp(`^${version} +\\d{4}-`, 'm'))
  assert.match(await output(env, 'table files rows'), /\.parquet\n/)
  assert.deepEqual(JSON.parse(await output(env, 'offsets rows --json')).endOffsets, [2])
  assert.ok(JSON.parse(await output(env, 'cost --json')).stores[0].total > 0)
  assert.match(await output(env, 'cluster settings'), /^table\.flush\.interval\.ms +100 +60000$/m)
  for (const line of ['table rows', 'offsets rows'])
    await fails(bayou(ports.kafka(), line), 1, /requires a broker's HTTP port.*\n.*BAYOU_URL/)
})

test('wrong addresses and arguments say what to do', async () => {
  const { address, http } = subject.broker
  await fails(
    bayou({ BAYOU_BROKER: '127.0.0.1:1' }, 'produce x', { input: new PassThrough() }),
    1,
    /cannot reach a broker at 127.0.0.1:1.*\nStart a broker/,
  )
  await fails(bayou({ BAYOU_BROKER: http }, 'topics'), 2, /For an HTTP address, use --url/)
  await fails(bayou({ BAYOU_BROKER: http.slice('http://'.length) }, 'topics'), 1, /Check that this is the broker's Kafka port/)
  await fails(bayou({ BAYOU_URL: address }, 'topics'), 1, /Check that this is the broker's HTTP port/)
  await fails(bayou(ports.kafka(), 'topics --tls'), 1, /--tls if the port has TLS enabled, and not otherwise/)
  await fails(bayou(ports.kafka(), 'topics lst'), 2, /Did you mean/)
  for (const from of ['yesterday', '2026-02-30', '2026-12-01T00:00:00'])
    await fails(bayou(ports.kafka(), `consume x --from ${from}`), 2, /with a time zone/)
  await fails(bayou(ports.kafka(), 'topics create a/b'), 2, /a topic name must be/)
  await output({ BAYOU_BROKER: `127.0.0.1:1,${address}` }, 'topics')
  await output({ BAYOU_BROKER: '127.0.0.1:1' }, `topics --url ${http}`)
})

test('completion knows commands, options, topics and groups, but no name that a shell would run', async () => {
  const env = ports.kafka()
  await output(env, 'topics create completed')
  for (const group of ['cg', 'c$(x)']) await output(env, `groups reset ${group} -t completed --to 0`)
  const words = async (typed: string) => (await output(env, `completion bash --words -- ${typed}`)).split('\n').slice(0, -1)
  assert.deepEqual(await words('to'), ['topics'])
  assert.deepEqual(await words('topics de'), ['describe', 'delete'])
  assert.deepEqual(await words('consume -n 1 compl'), ['completed'])
  assert.deepEqual(await words('consume completed --fr'), ['--from'])
  assert.deepEqual(await words('consume completed --from e'), ['earliest'])
  assert.deepEqual(await words('groups describe c'), ['cg'])
  assert.deepEqual(await words('serve --lane-ling'), ['--lane-linger-ms'])
  assert.deepEqual(await words('consume --broker 127.0.0.1:1 c'), [])
})

test('the help of serve is one screen, and --help-all has the rest', async () => {
  const lines = (await output({}, 'serve --help')).trimEnd().split('\n')
  assert.ok(lines.length <= 24 && lines.every(({ length }) => length <= 80), lines.join('\n'))
  assert.match(await output({}, 'serve --help-all'), /--lane-linger-ms <ms>/)
})

test('the first steps of docs/GETTING-STARTED.md and docs/CLI.md run', async () => {
  for (const page of ['docs/GETTING-STARTED.md', 'docs/CLI.md']) {
    const text = readFileSync(join(root, page), 'utf8')
    const [, block] = /```sh\n([^`]*bayou produce[^`]*)\n```/.exec(text)!
    for (const line of block!.split('\n')) {
      const [, input = '', args] = /^(?:(?:echo|printf) '(.*)' \| )?(?:bayou|node bin\/bayou\.js) (.*?)(?: +#.*)?$/.exec(line)!
      const words = Array.from(args!.matchAll(/'([^']*)'|\S+/g), ([word, quoted]) => quoted ?? word)
        // Both pages begin without the topic.
        .map(word => (page === 'docs/GETTING-STARTED.md' ? word.replaceAll('orders', 'first_orders') : word))
      await output({ ...ports.kafka(), ...ports.http() }, words, { input: input.replaceAll(String.raw`\n`, '\n') })
    }
  }
})
