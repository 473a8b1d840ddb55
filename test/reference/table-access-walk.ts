/** Runs the blocks of docs/TABLE-ACCESS.md as process 1 of a sandbox, and checks what the page promises. table-access.ts starts it. */
import assert from 'node:assert/strict'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { httpClient } from '../../src/contract/http-client.ts'
import type { TableCredentials } from '../../src/contract/tables.ts'
import { assertConfined } from '../credentials/confinement.ts'
import { until } from '../failover/until.ts'
import { blockOf, blocksOf } from '../guides/pages.ts'
import type { Block } from '../guides/pages.ts'
import { root } from '../support/source-scan.ts'
import { Brokers } from './brokers.ts'
import { Network } from './network.ts'
import type { Pod } from './pod.ts'
import { endOf } from './processes.ts'
import { enterSandbox } from './sandbox.ts'
import { Store } from './store.ts'
import { note } from './time.ts'
import type { Programs } from './tools.ts'

const PAGE = 'docs/TABLE-ACCESS.md'
const CA_FILE = '/etc/ssl/certs/ca-certificates.crt'
const passwords = { admin: 'first-password', shop: 'second-password', analyst: 'third-password' }
type User = keyof typeof passwords

const { minio, python } = JSON.parse(process.argv[3]!) as Programs
const network = new Network(enterSandbox(process.argv[2]!))
const hosts = { admin: await network.addHost('admin'), shop: await network.addHost('shop'), analyst: await network.addHost('analyst') }
const unused = new Set(blocksOf(PAGE).flatMap(({ language, line }) => (['json', 'properties'].includes(language) ? [] : [line])))

/** The reference deployment stands in for Kubernetes, so `helm` and `kubectl` only record their arguments. */
const shellFunctions = `helm() { echo "$*" >helm-arguments; }
kubectl() { if [[ $1 = apply ]]; then cat; else echo "$*" >kubectl-arguments; fi; }
bayou() { node '${root}/src/main.ts' "$@"; }
python() { '${python}' "$@"; }
`
const commands: Readonly<Record<string, (code: string) => string[]>> = {
  sh: code => ['bash', '--norc', '-euc', shellFunctions + code],
  python: code => [python, '-c', code],
  sql: code => [python, '-B', join(import.meta.dirname, 'clients/duckdb_sql.py'), code.replace('ANALYST_PASSWORD', passwords.analyst)],
}

function take(part: string): Block {
  const block = blockOf(PAGE, part)
  unused.delete(block.line)
  return block
}

/** Runs a block on the host of a user, and returns its output. Only the administrator knows the passwords of others, and no host has keys. */
async function run(user: User, part: string): Promise<string> {
  const { language, text: code, output, line } = take(part)
  note(`${user} runs the block in line ${line}`)
  const known = Object.entries(passwords).filter(([name]) => user === 'admin' || name === user)
  const env = { ...Object.fromEntries(known.map(([name, word]) => [`${name.toUpperCase()}_PASSWORD`, word])), SSL_CERT_FILE: CA_FILE }
  const child = hosts[user].run(commands[language]!(code.replaceAll('events-bayou', 'demo-bayou')), { env, isPiped: true })
  const printed = await text(child.stdout!)
  assert.equal(await endOf(child), 0, readFileSync(hosts[user].logFile, 'utf8'))
  if (output !== undefined) assert.equal(printed, output)
  return printed
}

/** Saves a values file of the page, and runs the block that applies it. Returns helm's flag for the file, and the block's Secret. */
async function administer(file: string): Promise<{ values: string; secret: string; files: Record<string, string> }> {
  const pathOf = (name: string): string => join(hosts.admin.folder, name)
  const read = (name: string): string => readFileSync(pathOf(name), 'utf8')
  writeFileSync(pathOf(file), take(`# ${file}`).text)
  await run('admin', `--values ${file}`)
  assert.equal(read('helm-arguments'), `upgrade events helm/bayou --reuse-values --values ${file}\n`)
  const [, secret = '', key = ''] = /^create secret generic (\S+) --from-file=(\S+)/.exec(read('kubectl-arguments'))!
  return { values: `--values=${pathOf(file)}`, secret, files: { [key]: read(key) } }
}

const loginOf = (user: User): { authorization: string } => ({ authorization: `Basic ${btoa(`${user}:${passwords[user]}`)}` })
const apiOf = (user: User, pod: Pod) => httpClient({ url: `http://${pod.addressOf('http')}`, headers: loginOf(user) })
const credentialsOf = (topic: string, pod: Pod): Promise<TableCredentials> =>
  apiOf('analyst', pod).call('GET /topics/:topic/table/credentials', { topic })

async function statusOfLoad(user: User, topic: string, pod: Pod): Promise<number> {
  return (await fetch(`http://${pod.addressOf('http')}/iceberg/v1/namespaces/topics/tables/${topic}`, { headers: loginOf(user) })).status
}

const store = await Store.start(network, minio)
appendFileSync(CA_FILE, `${store.authority.cert}\n`)
// As on the page, the release has no ServiceMonitor. pod-access-walk.ts tests one with passwords.
const noMonitor = 'serviceMonitor.enabled=false'
const access = await administer('access.yaml')
const brokers = await Brokers.install(network, store, root, [noMonitor, access.values], {
  objects: { [access.secret]: access.files },
  headers: loginOf('admin'),
})
const { pods, rendered: installed } = brokers
const admin = apiOf('admin', pods[0]!)

const orders = await administer('orders.yaml')
brokers.apply(orders.secret, orders.files)
await brokers.upgrade(root, [noMonitor, access.values, orders.values])
assert.deepEqual(brokers.rendered.one('StatefulSet'), installed.one('StatefulSet'), 'the upgrade would restart the pods')
for (const pod of pods) await until('the declarations apply', async () => (await statusOfLoad('analyst', 'orders-masked', pod)) === 200)

await run('shop', 'SerializingProducer')
await until('the masked table has its row', async () => {
  await statusOfLoad('admin', 'orders-masked', pods[0]!)
  return (await admin.call('GET /topics/:topic/table', { topic: 'orders-masked' })).rows === 1
})
const rows = await run('analyst', 'RestCatalog')
assert.equal(await run('analyst', 'ATTACH'), rows)
assert.equal(await run('analyst', 'DeltaTable'), rows)
assert.deepEqual([...unused], [], 'the blocks in these lines were not run')

note('the credentials of each broker are tried on all objects')
await admin.call('POST /topics', { name: 'orders-masked-eu' })
await admin.call('POST /topics/:topic/records', { topic: 'orders-masked-eu', records: [{ value: 'not for the analyst' }] })
for (const topic of ['orders', 'orders-masked-eu']) {
  assert.deepEqual([await statusOfLoad('admin', topic, pods[0]!), await statusOfLoad('analyst', topic, pods[0]!)], [200, 404])
  await assert.rejects(credentialsOf(topic, pods[0]!), { status: 403 })
}
assert.equal(await statusOfLoad('shop', 'orders/credentials', pods[0]!), 403, 'WRITE lets a user see a table, but not read it')
for (const pod of pods) {
  const credentials = await credentialsOf('orders-masked', pod)
  const { contents, refused } = await assertConfined(store.clientWith(credentials), store.s3, credentials.location)
  assert.doesNotMatch(contents.join(), /customer17/)
  for (const folder of ['topics/orders/data/', 'topics/orders-masked-eu/data/', 'lanes/', 'meta/journal/'])
    assert.ok(
      refused.some(key => key.startsWith(`prod/${folder}`)),
      `no object of ${folder} was tried`,
    )
  const ofAdmin = await apiOf('admin', pod).call('GET /topics/:topic/table/credentials', { topic: 'orders-masked' })
  assert.notEqual(ofAdmin.accessKeyId, credentials.accessKeyId)
  const log = readFileSync(pod.host.logFile, 'utf8')
  assert.match(log, new RegExp(`"User:analyst".*"${credentials.accessKeyId}".*"credentials"`))
  for (const secret of [credentials.secretAccessKey, credentials.sessionToken, store.keys.AWS_SECRET_ACCESS_KEY])
    assert.ok(!log.includes(secret))
}
assert.partialDeepStrictEqual((await admin.call('GET /doctor', {})).findings, [{ id: 'credentials.store', severity: 'ok' }])

note('a rollback removes the ACL')
await brokers.upgrade(root, [noMonitor, access.values])
for (const pod of pods) {
  await until('the ACL is gone', async () => (await statusOfLoad('analyst', 'orders-masked', pod)) === 404)
  await assert.rejects(credentialsOf('orders-masked', pod), { status: 403 })
  assert.deepEqual(pod.failures, [])
}
note('all is as the page says')
process.exit(0)
