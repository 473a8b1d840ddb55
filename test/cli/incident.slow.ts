/** `consume` with bounds and a group, `copy` and `groups`, against a real broker through both ports. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import kafkajs from 'kafkajs'
import { useBroker } from '../api/support.ts'
import { root } from '../support/source-scan.ts'
import { bayou, fails, output } from './support.ts'

const subject = useBroker([])
const address = () => subject.broker.address
const ports = { kafka: () => ({ BAYOU_BROKER: address() }), http: () => ({ BAYOU_URL: subject.broker.http }) }
const kafka = () => new kafkajs.Kafka({ brokers: [address()], logLevel: kafkajs.logLevel.NOTHING })
const lines = (values: readonly unknown[]) => values.map(value => `${JSON.stringify(value)}\n`).join('')
const hour = (n: number) => Date.UTC(2026, 0, 1, n)

for (const [port, env] of Object.entries(ports)) {
  describe(port, () => {
    const run = (line: string, input = '') => output(env(), line, { input })
    const json = async (line: string) => JSON.parse(await run(`${line} --json`))
    const recordsOf = async (topic: string) =>
      (await run(`consume ${topic} -e --json`)).split('\n').flatMap(line => (line === '' ? [] : [JSON.parse(line)]))
    const ticks = async (name: string) => {
      await run(`topics create ${port}.${name} -p 1`)
      await run(`produce ${port}.${name} --records`, lines([0, 1, 2, 3, 4].map(n => ({ value: `${n}`, timestamp: hour(n) }))))
      return `${port}.${name}`
    }

    test('--until stops before an offset or a time, and a Unix time is not taken for an offset', async () => {
      const topic = await ticks('bounds')
      const seconds = hour(3) / 1000
      for (const until of ['3', '2026-01-01T03:00:00Z', `@${seconds}`, `@${hour(3)}`])
        assert.equal(await run(`consume ${topic} --from 1 --until ${until}`), '1\n2\n')
      assert.equal(await run(`consume ${topic} --from 4 --until 2`), '')
      assert.equal(await run(`consume ${topic} --from 3 --until 1s`), '3\n4\n')
      assert.equal(await run(`consume ${topic} --from 5 --until 5`), '')
      for (const line of [
        `consume ${topic} --from`,
        `consume ${topic} --until`,
        `copy ${topic} ${topic} --from`,
        `groups reset u -t ${topic} --to`,
      ])
        await fails(bayou(env(), `${line} ${seconds}`), 2, new RegExp(`beyond the end of every partition.*\nWrite @${seconds}`))
      await fails(bayou(env(), `consume ${topic} --until 2999-01-01`), 2, /in the future/)
    })

    test('a group continues after the last record that was printed', async () => {
      const topic = await ticks('grouped')
      assert.equal(await run(`consume ${topic} -g ${topic} -n 2`), '0\n1\n')
      await fails(bayou(env(), `consume ${topic} -g ${topic} -e --from 4`), 2, /is at offset 2 .* would skip to 4/)
      const onOutput = () => Object.assign(new Error('full'), { code: 'ENOSPC' })
      await fails(bayou(env(), `consume ${topic} -g ${topic} -e`, { onOutput }), 1, /cannot write the output/)
      assert.equal(await run(`consume ${topic} -g ${topic} -e --from earliest`), '2\n3\n4\n')
      assert.equal(await run(`consume ${topic} -g ${topic} -e`), '')
    })

    test('copies keep keys, headers, tombstones, bytes and timestamps', async () => {
      const [source, target] = [`${port}.source`, `${port}.target`]
      await run(`topics create ${source} ${target} -p 3`)
      const headers = [
        { key: 'a', value: { base64: '/w==' } },
        { key: 'try', value: '1' },
        { key: 'a', value: null },
      ]
      const records = Array.from({ length: 9000 }, (_, n) => ({
        key: n % 7 === 0 ? null : n % 7 === 1 ? '' : `k${n}`,
        value: n % 5 === 0 ? null : n % 5 === 1 ? { base64: '/wA=' } : 'x'.repeat(n % 300),
        headers,
        timestamp: hour(0) + n,
      }))
      await run(`produce ${source} --records`, lines(records))
      await fails(bayou(env(), `copy ${source} mistyped`), 1, /mistyped: does not exist/)
      assert.equal((await json(`copy ${source} ${target} --set-header try=2`)).records, 9000)
      const byPlace = (a, b) => a.partition - b.partition || a.offset - b.offset
      const expected = (await recordsOf(source)).map(record => ({
        ...record,
        topic: target,
        headers: [headers[0], headers[2], { key: 'try', value: '2' }],
      }))
      assert.deepEqual((await recordsOf(target)).toSorted(byPlace), expected.toSorted(byPlace))
    })

    test('a drain commits only what the target has acknowledged, and a second one sends nothing', async () => {
      const [dead, target] = [await ticks('dead'), `${port}.small`]
      await run(`topics create ${target} -p 1 -c max.message.bytes=1000`)
      assert.equal((await json(`copy ${dead} ${target} -g ${dead}`)).records, 5)
      await run(`produce ${dead}`, 'x'.repeat(5000))
      await fails(bayou(env(), `copy ${dead} ${target} -g ${dead}`), 1, /max\.message\.bytes/)
      assert.equal((await json(`groups describe ${dead}`)).lag, 1)
      await run(`topics alter ${target} -c max.message.bytes=100000`)
      for (const count of [1, 0]) assert.equal((await json(`copy ${dead} ${target} -g ${dead}`)).records, count)
      assert.equal((await recordsOf(target)).length, 6)
    })

    test('an open transaction fails a copy, and its marker leaves no lag', async () => {
      const [source, target] = [await ticks('held'), await ticks('freed')]
      const producer = kafka().producer({ transactionalId: source, createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
      await producer.connect()
      try {
        const transaction = await producer.transaction()
        await transaction.send({ topic: source, messages: [{ value: 'aborted' }] })
        assert.equal((await json(`copy ${source} ${target} -g ${source} --until 2`)).records, 2)
        await fails(bayou(env(), `copy ${source} ${target} -g ${source}`), 1, /after 3 copied records: An open transaction/)
        await transaction.abort()
      } finally {
        await producer.disconnect()
      }
      while ((await bayou(env(), `copy ${source} ${target} -g ${source}`)).code !== 0);
      assert.equal((await json(`groups describe ${source}`)).lag, 0)
      assert.equal((await recordsOf(target)).length, 10)
    })

    test('a reset says that it creates a group, and --watch follows the lag', async () => {
      const topic = await ticks('watched')
      assert.match(await run(`groups reset ${topic} -t ${topic} --to 3`), /Created the group/)
      assert.doesNotMatch(await run(`groups reset ${topic} -t ${topic} --to 3`), /Created/)
      let producing: Promise<string> | undefined
      const onOutput = (out: string) => {
        producing ??= run(`produce ${topic}`, 'more')
        return /^Lag +3$/m.test(out) ? Object.assign(new Error('closed'), { code: 'EPIPE' }) : undefined
      }
      assert.match(await output(env(), `groups describe ${topic} --watch`, { onOutput }), /^Lag +2$[^]*^Lag +3$/m)
      await producing
    })
  })
}

test('Ctrl-C commits what was printed', async () => {
  const env = ports.kafka()
  await output(env, 'produce stopped', { input: 'a\nb\n' })
  const child = spawn(process.execPath, [join(root, 'bin/bayou.js'), 'consume', 'stopped', '-g', 'stopped'], { env })
  await once(child.stdout, 'data')
  child.kill('SIGINT')
  assert.deepEqual(await once(child, 'exit'), [1, null])
  assert.equal(await output(env, 'consume stopped -g stopped -e'), '')
})

test('a command ends while most of a large topic is unread', { timeout: 120_000 }, async t => {
  const env = ports.http()
  const start = (line: string) => spawn(process.execPath, [join(root, 'bin/bayou.js'), ...line.split(' ')], { env, signal: t.signal })
  await output(ports.kafka(), 'produce large', { input: `${'x'.repeat(2000)}\n`.repeat(3000) })
  await output(env, 'topics create narrow -c max.message.bytes=1000')
  assert.deepEqual(await once(start('copy large narrow'), 'exit'), [1, null])
  // Nothing reads this output, so its write never ends.
  const blocked = start('consume large -g blocked')
  t.after(() => blocked.kill('SIGKILL'))
  await once(blocked.stdout, 'readable')
  blocked.kill('SIGINT')
  assert.deepEqual(await once(blocked, 'exit'), [null, 'SIGINT'])
})

test('a group with members is refused before a record is read, and so is one that another client moves', async () => {
  const env = ports.kafka()
  await output(env, 'produce shared', { input: 'a\n' })
  const consumer = kafka().consumer({ groupId: 'members', maxWaitTimeInMs: 100 })
  try {
    await consumer.subscribe({ topic: 'shared' })
    await consumer.run({ eachMessage: async () => {} })
    const { code, out, error } = await bayou(env, 'consume shared -g members -e')
    assert.deepEqual([code, out], [1, ''])
    assert.match(error, /active members/)
  } finally {
    await consumer.disconnect()
  }
  const reading = bayou(env, 'consume shared -g moved')
  while (!/^Lag +0$/m.test((await bayou(env, 'groups describe moved')).out));
  await output(env, 'groups reset moved --to 0')
  await output(env, 'produce shared', { input: 'b\n' })
  await fails(reading, 1, /another client has changed the offsets/)
})
