/** The checks of the doctor, each with what it must find and what it must leave alone. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StoreError } from '../../storage/objects/object-store.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { loadConfig } from '../../src/config/load.ts'
import { checkAdvertised } from '../../src/doctor/addresses.ts'
import { checkClients, checkHeldBack } from '../../src/doctor/clients.ts'
import { ordered } from '../../src/doctor/finding.ts'
import type { Finding } from '../../src/doctor/finding.ts'
import { checkSecurity } from '../../src/doctor/security.ts'
import { checkStore } from '../../src/doctor/store.ts'
import { checkTables } from '../../src/doctor/tables.ts'
import { CLIENTS_MAX, ClientUsage } from '../../src/metrics/client-usage.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { createAuthority } from '../support/certificates.ts'

const problems = (findings: Iterable<Finding>) => [...findings].filter(({ severity }) => severity !== 'ok').map(({ id }) => id)
const clientOf = (clientId: string, name = 'apache-kafka-java') => ({
  clientId,
  clientHost: '/10.0.0.1',
  clientSoftware: { name, version: '1' },
})

/** Findings about a client that does `step` a thousand times, `gapMs` apart. */
function habit(gapMs: number, api: string, batch?: readonly [bytes: number, records: number], software?: string, isHeld = true) {
  const [usage, client] = [new ClientUsage(), clientOf('app', software)]
  for (let nowMs = 0; nowMs < 1000 * gapMs; nowMs += gapMs) {
    usage.request(client, api, 0.001, 100, nowMs)
    if (batch !== undefined) for (let partition = 0; partition < 4; partition++) usage.batch(client, ...batch, false, nowMs)
  }
  const held = {
    clientId: 'app',
    host: '10.0.0.1',
    role: 'producer',
    remedy: 'client',
    recordsPerSecond: 1,
    message: '',
    advice: '',
  } as const
  return [...checkClients(usage.recent(1000 * gapMs), checkHeldBack([{ ...held, clientId: isHeld ? 'app' : 'other', ageMs: 0 }]))]
}

test('small batches and frequent commits are named only in a client that is held back', () => {
  assert.deepEqual(habit(66, 'Produce', [80, 1], '', false), [])
  assert.deepEqual(habit(10, 'Produce', [15_600, 15], undefined, false), [])
  assert.deepEqual(habit(66, 'OffsetCommit', undefined, '', false), [])
  assert.equal(habit(66, 'EndTxn', undefined, '', false)[0]!.severity, 'info')
  assert.doesNotMatch(habit(10, 'Produce', [15_600, 15])[0]!.message, /S3/)
})

test('clients that waste time or money are named, with the setting of their library', () => {
  const [java] = habit(10, 'Produce', [15_600, 15])
  assert.equal(java?.subject, 'client app at 10.0.0.1 (apache-kafka-java)')
  assert.match(`${java.message} ${java.advice}`, /about 6\.2 MB\/s.*batch\.size=/)
  assert.deepEqual(problems(habit(10, 'Produce', [200, 1])), ['client.single.records'])
  assert.deepEqual(problems(habit(10, 'Produce', [900_000, 900])), ['client.compression'])
  assert.match(habit(1, 'Fetch', undefined, 'librdkafka')[0]!.advice!, /fetch\.wait\.max\.ms/)
  assert.match(habit(20, 'OffsetCommit', undefined, '')[0]!.advice!, /kafkajs: .*autoCommit: false.* auto\.commit\.interval\.ms/)
  const wasteful = {
    OffsetCommit: 'commits',
    EndTxn: 'transactions',
    InitProducerId: 'connections',
    ApiVersions: 'connections',
    Metadata: 'metadata',
  }
  for (const [api, id] of Object.entries(wasteful)) assert.deepEqual(problems(habit(20, api)), [`client.${id}`])
  for (const api of [...Object.keys(wasteful), 'Fetch']) assert.deepEqual(habit(5000, api), [])
  assert.deepEqual(habit(1000, 'Produce', [200, 1]), [])
})

test('the counters are bounded, keep a busy client, and forget', () => {
  const [usage, busy] = [new ClientUsage(), clientOf('busy')]
  for (let nowMs = 0; nowMs < 5000; nowMs++) {
    usage.request(clientOf(`${nowMs}`.padEnd(1000, 'x')), 'Metadata', 0, 0, nowMs)
    usage.request(busy, 'OffsetCommit', 0, 0, nowMs)
  }
  const uses = usage.recent(5000)
  assert.ok(uses.length <= CLIENTS_MAX && uses.every(({ clientId }) => clientId.length <= 100))
  assert.equal(uses.find(({ clientId }) => clientId === 'busy')?.counts.commits, 5000)
  usage.request(busy, 'OffsetCommit', 0, 0, 700_000)
  assert.deepEqual(
    usage.recent(700_000).map(({ counts }) => counts.commits),
    [1],
  )
})

test('a store names the permission that is missing, and its latency', async t => {
  const store = await openStore('memory:', realEnv)
  assert.deepEqual(problems(await checkStore(store, { ...realEnv, clock: withSteps(1) })), [])
  assert.deepEqual(await store.list(''), [])
  assert.deepEqual(problems(await checkStore(store, { ...realEnv, clock: withSteps(300) })), ['store.latency'])
  Object.defineProperty(store, 'description', { value: 's3://bucket' })
  t.mock.method(store, 'delete', () => Promise.reject(new StoreError('denied', 'AccessDenied')))
  const findings = await checkStore(store, realEnv)
  assert.deepEqual(
    findings.map(({ severity, advice }) => [severity, advice?.endsWith(' s3:DeleteObject.')]),
    [['error', true]],
  )
})

/** A clock on which everything takes `stepMs`. */
function withSteps(stepMs: number) {
  let nowMs = 0
  const { clock } = realEnv
  return Object.assign(Object.create(clock) as typeof clock, { monotonic: () => (nowMs += stepMs), sleep: clock.sleep.bind(clock) })
}

test('security: open ports, idle settings and certificates', async () => {
  const found = (flags: Record<string, string>) => {
    const { config, origins } = loadConfig({ flags, environment: {} })
    return problems(checkSecurity(config, name => origins[name] !== 'default', Date.now()))
  }
  assert.deepEqual(found({}), [])
  assert.deepEqual(found({ '--listen': '10.0.0.1:9092' }), ['security.authentication', 'security.encryption'])
  assert.deepEqual(found({ '--http': '10.0.0.1:9644', '--http-api': 'write' }), ['security.http'])
  assert.deepEqual(found({ '--ssl-truststore-location': 'ca.pem' }), ['security.settings'])
  const { cert, key } = await (
    await createAuthority()
  ).issue([{ shortName: 'CN', value: 'a' }], { notAfter: new Date(Date.now() + 86_400_000) })
  const tls = { '--listeners': 'SSL://127.0.0.1:9093', '--ssl-keystore-certificate-chain': cert, '--ssl-keystore-key': key }
  assert.deepEqual(found(tls), ['security.certificate'])
})

test('addresses that only one side can use', () => {
  const found = (bound: string, told: string) =>
    problems(
      checkAdvertised([{ name: 'A', protocol: 'PLAINTEXT', address: { host: bound, port: 1 }, advertised: { host: told, port: 1 } }]),
    ).length
  assert.deepEqual(
    [found('0.0.0.0', 'localhost'), found('127.0.0.1', 'kafka'), found('0.0.0.0', 'kafka'), found('::1', 'localhost')],
    [1, 1, 0, 0],
  )
})

test('tables in trouble come first, and many are counted', () => {
  const table = { location: '', version: 1, flushIntervalMs: 60_000, unflushedRecords: 5, lagMs: 70_000, trouble: null }
  const late = Array.from({ length: 100 }, (_, index) => ({ name: `late${index}`, table: { ...table, lagMs: 200_000 } }))
  const findings = ordered([
    ...checkTables([{ name: 'fine', table }, ...late, { name: 'stuck', table: { ...table, trouble: 'a reason' } }]),
  ])
  assert.deepEqual(
    [findings.length, findings[0]?.subject, findings.at(-1)?.message],
    [22, 'topic stuck', '80 more findings of this kind are not shown.'],
  )
})
