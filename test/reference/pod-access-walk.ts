/** Takes a release from the default values through a trial to TLS with passwords, as process 1 of a sandbox. pod-access.ts starts it. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { Finding } from '../../src/doctor/finding.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import { until } from '../failover/until.ts'
import { root } from '../support/source-scan.ts'
import { Brokers, NAMESPACE } from './brokers.ts'
import { Network } from './network.ts'
import type { Host } from './network.ts'
import type { Pod } from './pod.ts'
import { Prometheus } from './prometheus.ts'
import { enterSandbox } from './sandbox.ts'
import { Store } from './store.ts'
import { note } from './time.ts'
import type { Programs } from './tools.ts'

const DOMAIN = `${NAMESPACE}.svc.cluster.local`
const SERVICE = `demo-bayou.${DOMAIN}`
const AVRO_PRODUCER = `
from confluent_kafka import SerializingProducer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
schema = '{"type": "record", "name": "Order", "fields": [{"name": "country", "type": "string"}]}'
serializer = AvroSerializer(SchemaRegistryClient({"url": "http://${SERVICE}:9644"}), schema)
producer = SerializingProducer({"bootstrap.servers": "${SERVICE}:9092", "value.serializer": serializer})
producer.produce("orders", value={"country": "fr"})
assert producer.flush(60) == 0
`

const { minio, python } = JSON.parse(process.argv[3]!) as Programs
const network = new Network(enterSandbox(process.argv[2]!))
const client = await network.addHost('client')
const store = await Store.start(network, minio)
const headers = { authorization: `Basic ${btoa('admin:first-password')}` }
const brokers = await Brokers.install(network, store, root, ['replicas=2'], { headers })
const [first, second] = brokers.pods as [Pod, Pod]

const statusAt = (host: Host, url: string, flags = ''): number => Number(host.sh(`curl -sS -o /dev/null -w '%{http_code}' ${flags} ${url}`))

async function restart(pods: readonly Pod[], ...values: string[]): Promise<void> {
  await Promise.all(brokers.pods.filter(pod => pod.isRunning).map(pod => pod.kill()))
  await brokers.upgrade(root, [`replicas=${pods.length}`, ...values])
  await Promise.all(pods.map(pod => pod.start()))
  await brokers.whole()
}

async function doctorIn(pod: Pod, ...flags: string[]): Promise<Finding[]> {
  const { stdout } = pod.exec(['node', 'dist/src/main.js', 'doctor', '--json', ...flags], { isPiped: true })
  return ((await json(stdout!)) as { findings: Finding[] }).findings
}

async function assertDoctorWorks(pod: Pod): Promise<void> {
  const findings = await doctorIn(pod)
  const count = (wanted: string): number => findings.filter(({ id }) => id === wanted).length
  assert.deepEqual(['cluster.connection', 'store.latency', 'address.reachable'].map(count), [0, 1, 2], JSON.stringify(findings))
}

note('by default, all names of the Services answer, and only the doctor in a pod gets more than a view')
for (const name of ['demo-bayou', `demo-bayou.${NAMESPACE}.svc`, SERVICE, `demo-bayou-headless.${DOMAIN}`])
  for (const path of ['subjects', 'iceberg/v1/namespaces', 'api/v1/topics'])
    assert.equal(statusAt(client, `${name}:9644/${path}`), 200, name)
const underForeignName = (path: string): number => statusAt(client, `${SERVICE}:9644/${path}`, '-H Host:ingress.test')
assert.deepEqual(['subjects', 'metrics'].map(underForeignName), [421, 200])
assert.equal(statusAt(client, `${SERVICE}:9644/api/v1/doctor`), 403)
assert.equal(statusAt(first.host, '127.0.0.1:9644/api/v1/doctor'), 403, 'a sidecar would come from loopback')
await assertDoctorWorks(first)
assert.partialDeepStrictEqual(await doctorIn(first, '--url', `${SERVICE}:9644`), [{ id: 'cluster.connection', severity: 'error' }])

note('a trial serves a serializer, messages and SQL, also if the broker does not advertise the name of its pod')
writeFileSync('/etc/resolv.conf', `search ${DOMAIN} svc.cluster.local cluster.local\n`)
await restart([first], 'trial=true', `advertise=${first.addressOf('kafka')}`)
writeFileSync(join(client.folder, 'produce.py'), AVRO_PRODUCER)
client.sh(`'${python}' '${client.folder}/produce.py'`)
const api = `${SERVICE}:9644/api/v1`
assert.match(client.sh(`curl -sS '${api}/topics/orders/records?decode=true'`), /country\W+fr/)
assert.match(client.sh(`curl -sS -H Content-Type:application/json -d '{"sql": "SELECT country FROM orders"}' ${api}/sql`), /\[\["fr"\]\]/)
const direct = httpClient({ url: `http://${first.addressOf('http')}` })
await direct.call('POST /topics', { name: 'raw', configs: { 'bayou.value.format': 'bytes' } })
await direct.call('POST /topics/:topic/records', { topic: 'raw', records: [{ value: '{"country":"fr"}' }] })

note('with TLS, passwords, ACLs and other ports, the doctor and Prometheus still work')
const { cert, key } = await store.authority.issue([{ shortName: 'CN', value: 'bayou' }], { hosts: [`*.demo-bayou-headless.${DOMAIN}`] })
brokers.apply('tls', { 'tls.crt': cert, 'tls.key': key })
brokers.apply('users', { users: 'admin:first-password\nprometheus:second-password\n' })
brokers.apply('scraper', { user: 'prometheus', password: 'second-password' })
const secured = {
  listeners: { kafka: { protocol: 'SASL_SSL', port: 9093 }, http: { port: 8080 } },
  tls: { existingSecret: 'tls' },
  users: { existingSecret: 'users' },
  authorization: { enabled: true, superUsers: ['admin'], acls: ['CLUSTER:LITERAL:kafka-cluster ALLOW DESCRIBE * User:prometheus'] },
  config: { 'http.auth': 'basic', 'http.api': 'off' },
  serviceMonitor: { basicAuth: { username: { name: 'scraper', key: 'user' }, password: { name: 'scraper', key: 'password' } } },
}
writeFileSync(join(client.folder, 'secured.json'), JSON.stringify(secured))
await restart([first, second], `--values=${client.folder}/secured.json`)
const prometheus = new Prometheus(await network.addHost('prometheus'), brokers)
for (const path of ['metrics', 'api/v1/doctor']) assert.equal(statusAt(first.host, `127.0.0.1:8080/${path}`), 401)
await assertDoctorWorks(second)
for (const pod of brokers.pods)
  await until('the doctor samples a topic, whichever broker leads it', async () =>
    (await doctorIn(pod)).some(({ subject, message }) => subject === 'topic raw' && message.includes('JSON')),
  )
await prometheus.working()
assert.deepEqual([first.failures, second.failures], [[], []])
note('all checks have passed')
process.exit(0)
