/** Settings as people bring them from Kafka: its properties, the variables of its image, and flags beside them. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { listenersOf, settingsOf } from '../../src/config/listeners.ts'
import { loadConfig } from '../../src/config/load.ts'
import { processFlags } from '../../src/config/process-flags.ts'
import { parseProperties } from '../../src/config/properties.ts'
import { formatAddress } from '../../src/config/setting.ts'
import { folderWith } from '../support/certificates.ts'
import { fc } from '../support/fast-check.ts'

const load = (file: string, flags = {}, environment = {}) =>
  loadConfig({ flags: { '--config': 'server.properties', ...flags }, environment, readFile: () => file })
const entries = (text: string) => Object.fromEntries(Array.from(parseProperties(text), ([name, { value }]) => [name, value]))
const listeners = (...sources: Parameters<typeof load>) =>
  listenersOf(load(...sources).config).map(
    ({ protocol, address, advertised }) => `${protocol} ${formatAddress(address)} ${advertised && formatAddress(advertised)}`,
  )

test('properties are what Properties.load of Java reads', () => {
  const cases = {
    'a=1\na=2': { a: '2' },
    'a 1\nb:2\nc\t= 3\nd\ne = = 5 ': { a: '1', b: '2', c: '3', d: '', e: '= 5 ' },
    'a=1\rb=2\r\nc=3': { a: '1', b: '2', c: '3' },
    '# C:\\kafka\\\r\na=1\n  ! other\\\nb=2': { a: '1', b: '2' },
    'a=x\\\n   #y\\\n\nb=2': { a: 'x#y', b: '2' },
    'a=x\\\\\nb=y\\': { a: 'x\\', b: 'y' },
    'a\\:b\\ c=s3\\://\\u00e9\\t\\q # no comment': { 'a:b c': 's3://é\tq # no comment' },
  }
  for (const [text, expected] of Object.entries(cases)) assert.deepEqual(entries(text), expected, text)
  assert.throws(() => load('\nstore=C:\\users'), /line 2 has \\u without/)
})

test('every map survives the escapes of properties', async () => {
  const text = fc.string({ unit: fc.constantFrom(...'ab=: #!\\\n\r\t\fué'.split('')), minLength: 1 })
  const escaped = (each: string) => each.replaceAll(/[^abué]/g, c => ({ '\n': '\\n', '\r': '\\r' })[c] ?? `\\${c}`)
  const property = fc.property(fc.array(fc.tuple(text, text)), fc.constantFrom('=', ' : ', ' ', '=\\\r\n  '), (pairs, separator) => {
    assert.deepEqual(entries(pairs.map(pair => pair.map(escaped).join(separator)).join('\n')), Object.fromEntries(pairs))
  })
  await fc.assert(property, { numRuns: 300 })
})

test('the last line of a name counts, also for translated names', () => {
  assert.equal(load('log.retention.hours=168\nlog.retention.hours=-1').config['log.retention.ms'], -1)
  assert.equal(load('num.partitions=bad\nnum.partitions=3').config['num.partitions'], 3)
  assert.throws(() => load('log.retention.hours=0x10'), /log\.retention\.hours/)
})

test('values can be spelt as Kafka accepts them', () => {
  const { config } = load(`auto.create.topics.enable=FALSE \nlog.cleanup.policy=compact, delete\nlog.retention.hours=-2
    log.cleaner.min.cleanable.ratio=1e-2\nlisteners=a://h:1, \nlistener.security.protocol.map=a:ssl,\nlistener.name.a.ssl.client.auth=Required`)
  const names = ['auto.create.topics.enable', 'log.cleanup.policy', 'log.retention.ms', 'log.cleaner.min.cleanable.ratio']
  assert.deepEqual(
    names.map(name => config[name]),
    [false, 'compact,delete', -1, 0.01],
  )
  assert.equal(settingsOf(listenersOf(config)[0], config)['ssl.client.auth'], 'required')
})

test('files count in the encodings in which editors save them, up to a limit', async t => {
  const path = join(await folderWith(t, {}), 'SERVER.PROPERTIES')
  const read = (bytes: Buffer) => {
    writeFileSync(path, bytes)
    return loadConfig({ flags: { '--config': path }, environment: {} }).config['broker.rack']
  }
  const text = 'broker.rack=Zürich\r\n'
  const wide = () => Buffer.from(`\uFEFF${text}`, 'utf16le')
  for (const bytes of [Buffer.from(text), Buffer.from(`\uFEFF${text}`), wide(), wide().swap16()]) {
    assert.equal(read(bytes), 'Zürich')
  }
  assert.throws(() => read(Buffer.from(text, 'latin1')), /not valid UTF-8: save it as UTF-8/)
  assert.throws(() => read(Buffer.alloc(17 << 20, '#')), /larger than 16 MiB/)
})

test('a listener without a host is advertised with the name of the machine, in each process', () => {
  const expected = [`PLAINTEXT 0.0.0.0:9092 ${hostname()}:9092`]
  assert.deepEqual(listeners('listeners=PLAINTEXT://:9092'), expected)
  assert.deepEqual(listeners('listeners=PLAINTEXT://0.0.0.0:9092\nadvertised.listeners=PLAINTEXT://:9092'), expected)
  const flags = processFlags(load('listeners=PLAINTEXT://:9092\nprocesses=2').config, 1)
  const given = Object.fromEntries(flags.flatMap((flag, i) => (i % 2 === 0 ? [[flag, flags[i + 1]]] : [])))
  assert.deepEqual(listeners('listeners=PLAINTEXT://:9092', given), [`PLAINTEXT 0.0.0.0:9093 ${hostname()}:9093`])
})

test('advertised.listeners works without listeners, and the log says where the broker listens', () => {
  const file = 'advertised.listeners=PLAINTEXT://kafka:9092'
  assert.deepEqual(listeners(file), ['PLAINTEXT 127.0.0.1:9092 kafka:9092'])
  assert.match(load(file).warnings[0].message, /listens on 127\.0\.0\.1:9092 only/)
  assert.throws(() => load('advertised.listeners=SSL://kafka:9092'), /unless listeners is set/)
})

test('the listener of controllers is not opened, whatever its name is', () => {
  const file = `listeners=CTRL://h:1,SSL://h:2\ncontroller.listener.names=ctrl\nadvertised.listeners=CTRL://a:1,SSL://a:2
    listener.security.protocol.map=CTRL:PLAINTEXT,SSL:SSL\nlistener.name.ctrl.ssl.client.auth=required`
  assert.deepEqual(listeners(file), ['SSL h:2 a:2'])
})

test('--listen and --advertise beat the listeners of the file, which keep their protocol', () => {
  const file = 'listeners=SSL://h:1\nadvertised.listeners=SSL://a:1'
  assert.deepEqual(listeners(file, { '--listen': 'f:2' }), ['SSL f:2 a:1'])
  assert.deepEqual(listeners(file, { '--advertise': 'b:2' }), ['SSL h:1 b:2'])
  assert.equal(load(file, { '--listen': 'f:2' }).origins.listeners, '--listen')
  assert.deepEqual(listeners('listen=h:1\nadvertise=a:1', { '--listeners': 'SSL://f:2' }), ['SSL f:2 null'])
  assert.deepEqual(listeners('advertise=a:1', { '--advertised-listeners': 'PLAINTEXT://b:2' }), ['PLAINTEXT 127.0.0.1:9092 b:2'])
  assert.deepEqual(listeners('', { '--listen': 'f:1', '--listeners': 'SSL://g:2' }), ['SSL g:2 null'])
  const several = ['listeners=SSL://h:1,PLAINTEXT://h:2', { '--listen': 'f:3' }] as const
  assert.deepEqual(listeners(...several), ['SSL f:3 null', 'PLAINTEXT h:2 null'])
  assert.match(load(...several).warnings[0].message, /only to the first of the listeners, SSL/)
})

test('the addresses of the image yield to every other source', () => {
  const dockerfile = readFileSync(new URL('../../Dockerfile', import.meta.url), 'utf8')
  assert.doesNotMatch(dockerfile, /"--(listen|advertise)"/)
  const image = Object.fromEntries(Array.from(dockerfile.matchAll(/(BAYOU_\w+)=(\S+)/g), ([, name, value]) => [name, value]))
  assert.deepEqual(listeners('', {}, image), ['PLAINTEXT 0.0.0.0:9092 127.0.0.1:9092'])
  assert.deepEqual(listeners('listeners=SSL://h:1', {}, image), ['SSL h:1 null'])
  assert.deepEqual(listeners('advertised.listeners=PLAINTEXT://a:1', {}, image), ['PLAINTEXT 0.0.0.0:9092 a:1'])
})

test('a flag or a listener replaces the other form of a key store or a trust store', () => {
  const file = 'listeners=SSL://h:1\nssl.keystore.key=k\nssl.keystore.certificate.chain=c\nssl.truststore.certificates=old\n'
  const { config } = load(file, { '--ssl-keystore-location': 'pair', '--ssl-truststore-location': 'new' })
  assert.deepEqual(
    [config['ssl.keystore.key'], config['ssl.keystore.certificate.chain'], config['ssl.truststore.certificates']],
    ['', '', ''],
  )
  const own = load(`${file}listener.name.ssl.ssl.truststore.location=own`).config
  const settings = settingsOf(listenersOf(own)[0], own)
  assert.deepEqual(
    [settings['ssl.truststore.location'], settings['ssl.truststore.certificates'], settings['ssl.keystore.key']],
    ['own', '', 'k'],
  )
})

test('a flag for one setting of a listener leaves the others of the file', () => {
  const file = 'listeners=SSL://h:1\nlistener.name.ssl.ssl.client.auth=required\nlistener.name.ssl.max.connections=5'
  const { config } = load(file, { '--listener-name': '{"ssl.max.connections":7}' })
  assert.deepEqual(config['listener.name'], { 'ssl.ssl.client.auth': 'required', 'ssl.max.connections': '7' })
})

const variables = {
  KAFKA_NODE_ID: '7',
  KAFKA_CFG_NUM_PARTITIONS: '9',
  KAFKA_LOG_RETENTION_HOURS: '1',
  KAFKA_PROCESS_ROLES: 'broker',
  KAFKA_STORE: 'memory:',
  KAFKA_HEAP_OPTS: '-Xmx1g',
  KAFKA_PORT: 'tcp://10.0.0.1:9092',
}

test("the variables of Kafka's image are named, and have no effect without the switch", () => {
  const { config, warnings } = load('', {}, variables)
  assert.equal(config['node.id'], 0)
  assert.deepEqual(
    warnings.map(({ settings }) => settings),
    [['KAFKA_CFG_NUM_PARTITIONS', 'KAFKA_LOG_RETENTION_HOURS', 'KAFKA_NODE_ID', 'KAFKA_PROCESS_ROLES']],
  )
  assert.match(warnings[0].message, /BAYOU_KAFKA_VARIABLES_ENABLE/)
})

test('with the switch they beat the file, and yield to our own variables', () => {
  const on = { BAYOU_KAFKA_VARIABLES_ENABLE: 'true' }
  const { config, origins, warnings } = load('node.id=1\nlog.retention.ms=5', {}, { ...variables, ...on, BAYOU_NUM_PARTITIONS: '2' })
  assert.deepEqual(
    [config['node.id'], config['log.retention.ms'], config['num.partitions'], config.store],
    [7, 3_600_000, 2, './bayou-data'],
  )
  assert.equal(origins['node.id'], 'KAFKA_NODE_ID')
  assert.deepEqual(
    warnings.map(({ settings }) => settings),
    [['process.roles'], ['KAFKA_STORE']],
  )
  const own = { KAFKA_LISTENERS: 'SASL_SSL://h:1', KAFKA_LISTENER_NAME_SASL__SSL_SSL_CLIENT_AUTH: 'required' }
  assert.deepEqual(load('kafka.variables.enable=true', {}, own).config['listener.name'], { 'sasl_ssl.ssl.client.auth': 'required' })
  assert.throws(() => load('', {}, { ...on, KAFKA_SASL_JAAS_CONFIG: 'x' }), /\*\*\* \(from KAFKA_SASL_JAAS_CONFIG\)/)
})
