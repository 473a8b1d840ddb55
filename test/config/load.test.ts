import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { rangedGroupConfigs } from '../../src/config/group-settings.ts'
import { ConfigError, loadConfig } from '../../src/config/load.ts'
import type { ConfigSources, LoadedConfig } from '../../src/config/load.ts'
import { listenersOf, settingsOf } from '../../src/config/listeners.ts'
import { defaultConfig, flagName, presets, sections, settingNames, settingOf, variableName } from '../../src/config/settings.ts'
import type { SettingName } from '../../src/config/settings.ts'

function load(sources: Partial<Omit<ConfigSources, 'readFile'>> & { readonly file?: string }): LoadedConfig {
  const { flags = {}, otherFlags = [], environment = {}, file } = sources
  const withFile = file === undefined ? flags : { ...flags, '--config': 'bayou.yaml' }
  return loadConfig({ flags: withFile, otherFlags, environment, readFile: () => file ?? assert.fail('no file is given') })
}

function problemsOf(sources: Parameters<typeof load>[0]): readonly string[] {
  try {
    load(sources)
  } catch (error) {
    if (error instanceof ConfigError) return error.problems.map(problem => problem.message)
    throw error
  }
  return []
}

test('without anything given, the defaults are in force and sound', () => {
  const { config, origins } = load({})
  assert.deepEqual(config, defaultConfig())
  assert.deepEqual(new Set(Object.values(origins)), new Set(['default']))
  assert.deepEqual(config.listen, { host: '127.0.0.1', port: 9092 })
  assert.equal(config.advertise, null)
  assert.equal(config['log.message.timestamp.before.max.ms'], Number.MAX_SAFE_INTEGER)
})

test('flag beats environment beats file beats profile beats default', () => {
  const file = 'num.partitions: 2\ntable.flush.bytes: 100000\nlane.linger.ms: 7\nprofile: low-cost\n'
  const environment = { BAYOU_NUM_PARTITIONS: '3', BAYOU_TABLE_FLUSH_BYTES: '200000' }
  const { config, origins } = load({ flags: { '--num-partitions': '4' }, environment, file })
  assert.equal(config['num.partitions'], 4)
  assert.equal(config['table.flush.bytes'], 200_000)
  assert.equal(config['lane.linger.ms'], 7)
  assert.equal(config['table.flush.interval.ms'], presets['low-cost']['table.flush.interval.ms'])
  assert.equal(config['lane.segment.bytes'], defaultConfig()['lane.segment.bytes'])
  const shown = ['num.partitions', 'table.flush.bytes', 'lane.linger.ms', 'table.flush.interval.ms', 'lane.segment.bytes'] as const
  assert.deepEqual(
    shown.map(name => origins[name]),
    ['--num-partitions', 'BAYOU_TABLE_FLUSH_BYTES', 'bayou.yaml', 'profile low-cost', 'default'],
  )
})

test('the environment can name the file', () => {
  const { config } = loadConfig({ flags: {}, environment: { BAYOU_CONFIG: 'there.yaml' }, readFile: path => `store: ${path}.d` })
  assert.equal(config.store, 'there.yaml.d')
})

test('the file takes dotted names, nested maps and both at once', () => {
  const { config } = load({
    file: 'table:\n  flush:\n    interval.ms: 5000\n  flush.bytes: 70000\nhttp: off\nauto.create.topics.enable: false\n',
  })
  assert.equal(config['table.flush.interval.ms'], 5000)
  assert.equal(config['table.flush.bytes'], 70_000)
  assert.equal(config.http, null)
  assert.equal(config['auto.create.topics.enable'], false)
})

test('an empty file and an empty variable say nothing', () => {
  assert.deepEqual(load({ file: '# nothing\n', environment: { BAYOU_STORE: '' } }).config.store, './bayou-data')
})

test('every setting can be given as flag, variable and in the file, and its default survives the way through text', () => {
  for (const name of settingNames) {
    if (name === 'config') continue
    const setting = settingOf(name)
    const text = setting.format(setting.default)
    for (const sources of [
      { flags: { [flagName(name)]: text } },
      { environment: { [variableName(name)]: text } },
      { file: `${name}: ${JSON.stringify(text)}` },
    ]) {
      assert.deepEqual(load(sources).config[name], setting.default, `${name} from ${JSON.stringify(sources)}`)
    }
  }
})

test('each setting is in one section of the reference', () => {
  const inSections = sections.flatMap(section => section.names)
  assert.deepEqual([...inSections].sort(), [...settingNames].sort())
})

test('an unknown name stops with its value, its origin and the nearest name', () => {
  assert.deepEqual(problemsOf({ flags: { '--num-partitons': '8' } }), [
    'unknown setting --num-partitons = "8" (from the command line): did you mean --num-partitions?',
  ])
  assert.deepEqual(problemsOf({ environment: { BAYOU_LISTENER: 'x:1' } }), [
    'unknown setting BAYOU_LISTENER = "x:1" (from the environment): did you mean BAYOU_LISTENERS?',
  ])
  assert.deepEqual(problemsOf({ file: 'table:\n  flush:\n    interval: 5\n' }), [
    'unknown setting table.flush.interval = "5" (from bayou.yaml): did you mean table.flush.interval.ms?',
  ])
})

test('an unknown name of several words finds the names that have them, and a strange one finds nothing', () => {
  const hintFor = (flag: string): string => problemsOf({ flags: { [flag]: 'x' } })[0]!.replace(/^.*\): /, '')
  assert.equal(hintFor('--replication-factor'), 'did you mean --default-replication-factor?')
  assert.equal(hintFor('--foo'), 'bayou config lists all settings')
})

test('a mistyped flag with a password does not show it', () => {
  const [problem] = problemsOf({ flags: { '--pasword': 'geheim' }, otherFlags: ['--password'] })
  assert.equal(problem, 'unknown setting --pasword = *** (from the command line): did you mean --password?')
})

test('an impossible value stops with the setting, the value, its origin and what is allowed', () => {
  const cases: [SettingName, string, RegExp][] = [
    ['num.partitions', '0', /^num\.partitions = "0" \(from --num-partitions\): expected an integer from 1 to 100000$/],
    ['num.partitions', '1.5', /expected an integer/],
    ['num.partitions', '', /expected an integer/],
    ['num.partitions', '1e3', /expected an integer/],
    ['auto.create.topics.enable', 'yes', /expected true or false/],
    ['table.parquet.compression', 'ztsd', /expected one of zstd, snappy, none; did you mean zstd\?$/],
    ['listen', 'localhost', /expected host:port/],
    ['listen', 'localhost:70000', /expected host:port/],
    ['listen', '::1:9092', /expected host:port/],
    ['store', 'ftp://bucket', /expected a path, file:\/\/\/path, s3:\/\/bucket\/prefix, gs:.*, az:.* or memory:/],
    ['store', 's3://', /expected a path/],
    ['store', 'file://relative', /expected a path/],
  ]
  for (const [name, value, message] of cases) {
    const problems = problemsOf({ flags: { [flagName(name)]: value } })
    assert.equal(problems.length, 1, `${name}=${value}`)
    assert.match(problems[0]!, message)
  }
})

test('values that people write are taken', () => {
  const { config } = load({
    flags: { '--listen': '[::1]:0', '--http': 'off', '--store': 's3://bucket/a/prefix', '--log-retention-ms': '-1' },
    file: 'log.message.timestamp.before.max.ms: 9223372036854775807\nadvertise: broker-1.example.com:19092\n',
  })
  assert.deepEqual(config.listen, { host: '::1', port: 0 })
  assert.equal(config.http, null)
  assert.equal(config['log.retention.ms'], -1)
  assert.equal(config['log.message.timestamp.before.max.ms'], Number.MAX_SAFE_INTEGER)
  assert.deepEqual(config.advertise, { host: 'broker-1.example.com', port: 19092 })
  for (const store of ['memory:', 'relative/dir', '/absolute', 'file:///x', 's3://my-bucket', './with space']) {
    assert.equal(load({ flags: { '--store': store } }).config.store, store)
  }
})

test('all problems are told at once', () => {
  const problems = problemsOf({ flags: { '--num-partitions': 'x' }, environment: { BAYOU_FOO: '1' }, file: 'profile: fast\n' })
  assert.equal(problems.length, 3)
})

test('settings that contradict each other are told with both names', () => {
  assert.deepEqual(
    problemsOf({ flags: { '--message-max-bytes': '90000000', '--lane-segment-bytes': '90000000', '--lane-buffer-bytes': '100000000' } }),
    [],
  )
  assert.deepEqual(problemsOf({ flags: { '--lane-segment-bytes': '90000000' } }), [
    'lane.segment.bytes = "90000000" (from --lane-segment-bytes): expected at most lane.buffer.bytes (67108864); lane.buffer.bytes comes from default',
  ])
  assert.match(
    problemsOf({ flags: { '--listen': '0.0.0.0:9092' } })[0]!,
    /^listen = "0\.0\.0\.0:9092".* Set advertise to an address that they can reach/,
  )
  assert.match(problemsOf({ flags: { '--advertise': '0.0.0.0:9092' } })[0]!, /^advertise = "0\.0\.0\.0:9092"/)
})

test('the file of a Kafka broker can be used as it is', () => {
  const file = `# As in the distribution of Apache Kafka 4
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/var/lib/kafka
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=3
transaction.state.log.replication.factor=3
transaction.state.log.min.isr=2
default.replication.factor=3
log.retention.hours=720
log.segment.bytes=536870912
log.retention.check.interval.ms=300000
`
  const read = (text: string): LoadedConfig =>
    loadConfig({ flags: { '--config': 'server.properties' }, environment: {}, readFile: () => text })
  const { config, origins, ignored } = read(file)
  assert.deepEqual(listenersOf(config), [
    {
      name: 'PLAINTEXT',
      protocol: 'PLAINTEXT',
      address: { host: '0.0.0.0', port: 9092 },
      advertised: { host: 'localhost', port: 9092 },
    },
  ])
  assert.equal(config['log.retention.ms'], 30 * 24 * 3_600_000)
  assert.equal(config['log.segment.bytes'], 536_870_912)
  assert.deepEqual([config['node.id'], config['num.partitions'], config['default.replication.factor']], [1, 1, 3])
  assert.equal(origins['log.retention.ms'], 'server.properties, log.retention.hours')
  assert.ok(ignored.includes('log.dirs') && ignored.includes('num.io.threads') && !ignored.includes('log.retention.hours'))
  assert.equal(read('log.retention.hours=1\nlog.retention.minutes=5\n').config['log.retention.ms'], 300_000)
  assert.equal(read('log.retention.ms=7\nlog.retention.minutes=5\n').config['log.retention.ms'], 7)
  assert.equal(read('log.retention.hours=-1\n').config['log.retention.ms'], -1)
})

test('listeners have names, protocols, addresses and settings of their own', () => {
  const { config } = load({
    file: `
listeners: internal://:9092, EXTERNAL://[::1]:9093
advertised.listeners: INTERNAL://kafka:9092
listener.security.protocol.map: INTERNAL:PLAINTEXT,EXTERNAL:SSL
ssl.client.auth: requested
listener.name.external.ssl.client.auth: required
`,
  })
  const listeners = listenersOf(config)
  assert.deepEqual(listeners, [
    { name: 'INTERNAL', protocol: 'PLAINTEXT', address: { host: '0.0.0.0', port: 9092 }, advertised: { host: 'kafka', port: 9092 } },
    { name: 'EXTERNAL', protocol: 'SSL', address: { host: '::1', port: 9093 }, advertised: null },
  ])
  assert.deepEqual(
    listeners.map(listener => settingsOf(listener, config)['ssl.client.auth']),
    ['requested', 'required'],
  )
})

test('listeners that contradict each other are refused', () => {
  const cases: [file: string, message: RegExp][] = [
    ['listeners: A://h:1', /^listener\.security\.protocol\.map = .*a security protocol for the listener A/],
    ['listeners: PLAINTEXT://h:1,SSL://h:1', /^listeners = .*expected unique listener names and ports/],
    ['listeners: PLAINTEXT://h:1,plaintext://h:2', /^listeners = .*unique listener names/],
    ['listeners: PLAINTEXT://0.0.0.0:1', /^listeners = .* Set advertised\.listeners to .*PLAINTEXT:\/\/kafka\.example\.com:1$/],
    ['listeners: PLAINTEXT://h:1\nadvertised.listeners: SSL://h:1', /^advertised\.listeners = .*names that are defined in listeners/],
    ['listeners: PLAINTEXT://h:70000', /^listeners = .*port numbers up to 65535/],
    ['listeners: h:1', /^listeners = .*expected a list of NAME:\/\/host:port/],
    ['listener.name.ssl.ssl.client.auth: maybe', /^listener\.name\.ssl\.ssl\.client\.auth: expected one of none/],
    [
      'listeners: SSL://h:1\nlistener.name.sll.ssl.client.auth: required',
      /sll\.ssl\.client\.auth refers to a listener that is not defined/,
    ],
    ['listener.name.plaintext.sasl.users: a:b', /is not a per-listener setting/],
    ['listener.name.ssl.num.partitions: 1', /^listener\.name\.ssl\.num\.partitions is not a per-listener setting/],
  ]
  for (const [file, message] of cases) assert.match(problemsOf({ file })[0] ?? '', message, file)
})

test('secrets are not in messages', () => {
  const secret = 'hunter2'
  const files = [
    `ssl.key.pasword: ${secret}`,
    `sasl.jaas.config: ${secret}`,
    `sasl.users: admin: ${secret}`,
    `ssl.keystore.password: ${secret}`,
    `listener.name.x.ssl.key.passwort: ${secret}`,
  ]
  for (const file of files) {
    const problems = problemsOf({ file })
    assert.equal(problems.length, 1, file)
    assert.ok(!problems[0]!.includes(secret), problems[0])
  }
})

test('a setting of Kafka that promises security is refused if it has no effect here, and a misspelt one is unknown', () => {
  const cases = {
    'authorizer.class.name: com.example.Authorizer': /expected org\.apache\.kafka/,
    'sasl.jaas.config: x': /list them in sasl\.users/,
    'sasl.kerberos.service.name: kafka': /does not support this Kafka feature/,
    'sasl.enabled.mechanisms: GSSAPI': /expected a list of SCRAM-SHA-256, SCRAM-SHA-512, PLAIN, OAUTHBEARER/,
  }
  for (const [line, message] of Object.entries(cases)) assert.match(problemsOf({ file: line })[0] ?? '', message, line)
  assert.match(problemsOf({ file: 'num.io.thread: 3' })[0]!, /^unknown setting num\.io\.thread/)
})

test('a file that cannot be used says why', () => {
  assert.match(problemsOf({ file: 'a: [1\n' })[0]!, /^config = "bayou\.yaml": the file is not valid YAML: /)
  assert.match(problemsOf({ file: '- 1\n' })[0]!, /must contain a map/)
  assert.match(problemsOf({ file: 'num.partitions=1\n' })[0]!, /must be named \*\.properties/)
  assert.match(problemsOf({ file: 'config: other.yaml\n' })[0]!, /config cannot be set inside a configuration file/)
  assert.match(
    problemsOf({ file: 'table:\n  flush.bytes: 70000\ntable.flush.bytes: 80000\n' })[0]!,
    /table\.flush\.bytes is set more than once/,
  )
  assert.match(problemsOf({ file: 'store:\n' })[0]!, /store = null \(from bayou\.yaml\)/)
  const missing = { flags: { '--config': '/does/not/exist.yaml' }, environment: {} }
  assert.throws(() => loadConfig(missing), /config = "\/does\/not\/exist\.yaml": the file cannot be read: ENOENT/)
})

test('variables of the scripts of this repository are no settings', () => {
  assert.deepEqual(problemsOf({ environment: { BAYOU_CACHE: '/cache', BAYOU_HELM: '/bin/helm', BAYOU_TEST_S3: 's3://bucket' } }), [])
})

test('variables that Kubernetes makes for a Service called bayou are no settings', () => {
  const environment = {
    BAYOU_SERVICE_HOST: '10.0.0.1',
    BAYOU_SERVICE_PORT: '9092',
    BAYOU_SERVICE_PORT_KAFKA: '9092',
    BAYOU_PORT: 'tcp://10.0.0.1:9092',
    BAYOU_PORT_9092_TCP: 'tcp://10.0.0.1:9092',
    BAYOU_PORT_9092_TCP_ADDR: '10.0.0.1',
    BAYOU_HEADLESS_SERVICE_HOST: 'None',
  }
  assert.deepEqual(problemsOf({ environment }), [])
})

test('each setting is read by something', () => {
  const root = new URL('../../src/', import.meta.url)
  const files = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter(
    path => path.endsWith('.ts') && !/^config[\\/]setting/.test(path),
  )
  const sources = files.map(path => readFileSync(new URL(path, root), 'utf8')).join('\n')
  // A name without dots may be taken out of the config by destructuring.
  const isRead = (name: string): boolean =>
    rangedGroupConfigs.some(({ setting, min, max }) => [setting, min, max].includes(name)) ||
    sources.includes(`'${name}'`) ||
    (!name.includes('.') && new RegExp(`config\\.${name}\\b|\\{ ${name} \\} = config`).test(sources))
  assert.deepEqual(
    settingNames.filter(name => !isRead(name)),
    [],
  )
})
