/** The commands against a broker with TLS, SASL and ACLs on both ports. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { startSecuredBroker } from '../support/secured-broker.ts'
import type { SecuredBroker, Way } from '../support/secured-broker.ts'
import { bayou, fails, output } from './support.ts'

let broker: SecuredBroker
before(async () => {
  const users = ['--sasl-users', 'alice:alice-secret,root:root-secret', '--super-users', 'User:root']
  broker = await startSecuredBroker(['--http-tls', '--http-auth', 'basic', ...users])
})
after(() => broker.stop())

const variablesOf = ({ address, mechanism, user, secret, ca, certificate, key }: Way) => ({
  BAYOU_BROKER: address,
  BAYOU_TLS_CA: ca,
  BAYOU_TLS_CERT: certificate,
  BAYOU_TLS_KEY: key,
  BAYOU_MECHANISM: mechanism,
  ...(mechanism === 'OAUTHBEARER' ? { BAYOU_TOKEN: secret } : mechanism !== '' && { BAYOU_USER: user, BAYOU_PASSWORD: secret }),
})
const way = (name: string) => ({ ...variablesOf(broker.ways.find(one => one.name === name)!), BAYOU_MECHANISM: '' })
const alice = () => way('SASL_SSL-PLAIN')
const root = () => ({ ...alice(), BAYOU_USER: 'root', BAYOU_PASSWORD: 'root-secret' })
const overHttp = (variables: Record<string, string>) => ({
  ...variables,
  BAYOU_BROKER: '',
  BAYOU_URL: broker.http.replace('http:', 'https:'),
})

test('every way to connect has its principal', async () => {
  for (const one of broker.ways) {
    await output(variablesOf(one), `produce ${one.name}`, { input: `${one.name}\n` })
    assert.equal(await output(variablesOf(one), `consume ${one.name} -e`), `${one.name}\n`)
  }
})

test('attach and offsets log in as well', async () => {
  await fails(bayou(alice(), 'attach s3://lake/clicks'), 1, /An administrator can grant this permission/)
  for (const variables of [root(), overHttp(root())]) await fails(bayou(variables, 'attach s3://lake/clicks'), 1, /attach\.allow/)
  await fails(bayou(overHttp(root()), 'offsets none'), 1, /no such topic/)
  const url = broker.http.replace('http://', 'https://root:root%2Dsecret@')
  await fails(bayou({}, `offsets none --http ${url} --tls-ca ${alice().BAYOU_TLS_CA}`), 1, /no such topic/)
})

test('what is missing or wrong is named', async () => {
  for (const over of [(variables: Record<string, string>) => variables, overHttp]) {
    await fails(bayou(over({ ...alice(), BAYOU_PASSWORD: 'wrong' }), 'topics'), 1, /password/i)
    await fails(bayou(over({ ...alice(), BAYOU_USER: '' }), 'topics'), 1, /BAYOU_USER and BAYOU_PASSWORD/)
    await fails(bayou(over({ ...alice(), BAYOU_TLS_CA: '', BAYOU_TLS: 'true' }), 'topics'), 1, /--tls-ca/)
  }
  await fails(bayou({ ...alice(), BAYOU_TLS_CA: '' }, 'topics'), 1, /--tls if the port has TLS enabled, and not otherwise/)
  await fails(bayou({ ...alice(), BAYOU_TLS_CA: `${broker.folder}/none` }, 'topics'), 2, /cannot load the TLS files/)
  await fails(bayou({ ...way('MUTUAL-none'), BAYOU_TLS_CERT: '', BAYOU_TLS_KEY: '' }, 'topics'), 1, /--tls-cert/)
  await fails(bayou({ ...way('SASL_SSL-OAUTHBEARER'), BAYOU_TOKEN: 'a.b.c' }, 'topics'), 1, /BAYOU_TOKEN/)
  await fails(bayou({ ...alice(), BAYOU_PASSWORD: '' }, 'topics'), 2, /no password was given/)
  const asked = await bayou({ ...alice(), BAYOU_PASSWORD: '' }, 'topics', { isTerminal: true, input: 'alice-secret\r' })
  assert.deepEqual([asked.code, asked.error.includes('alice-secret')], [0, false])
})

test('no ACL is created for a principal that can match nobody', async () => {
  for (const name of ['system:serviceaccount:shop:reports', 'Group:x']) {
    const options = `--deny --operation all --topic salaries --principal`
    await fails(bayou(root(), `acls create ${options} ${name}`), 2, new RegExp(`would match no client[^]*--principal User:${name}`))
    assert.equal(JSON.parse(await output(root(), `acls create ${options} User:${name} --json`)).acls[0].principal, `User:${name}`)
  }
  assert.match(await output(root(), 'acls delete --topic salaries'), /Deleted 2 ACLs/)
})

test('users and ACLs are managed over both ports', async () => {
  for (const [index, admin] of [root(), overHttp(root())].entries()) {
    const [user, topic] = [`b=o,b${index}`, `owned${index}`]
    const own = { ...alice(), BAYOU_USER: user, BAYOU_PASSWORD: 'pä ss' }
    await output(admin, `users ${index === 0 ? 'create' : 'add'} ${user}`, { input: '\uFEFFpä ss\r\n' })
    assert.ok((await output(admin, 'users')).includes(user))
    await fails(bayou(own, `topics create ${topic}`), 1, /ACL/)
    await output(admin, `acls create --principal ${user} --operation create,Describe-Configs --topic ${topic} --prefixed`)
    const hosts = `--deny --principal ${user} --operation all --topic ${topic} --host 192.0.2.1 --host 192.0.2.2`
    for (const verb of ['create', 'delete']) assert.match(await output(admin, `acls ${verb} ${hosts}`), /192\.0\.2\.1\n.*192\.0\.2\.2\n/)
    await output(own, `topics create ${topic}.a`)
    assert.match(await output(admin, `acls list --topic ${topic}`), /ALLOW +DESCRIBE_CONFIGS +TOPIC +owned\d +PREFIXED +\*/)
    await fails(bayou(admin, 'acls delete'), 2, /specify the principal or resource/)
    assert.match(await output(admin, `acls delete --principal ${user}`), /Deleted 2 ACLs/)
    await output(admin, ['users', 'create', user, '--super', '--new-password', 'pä ss'])
    await output(own, `topics delete ${topic}.a`)
    await output(admin, `users delete ${user}`)
    await fails(bayou(own, 'topics'), 1, /password/i)
  }
})

test('the example of users and ACLs in docs/CLI.md runs', async () => {
  const page = readFileSync(join(import.meta.dirname, '../../docs/CLI.md'), 'utf8')
  const [, block] = /## Users and ACLs\n\n```sh\n([^`]+)\n```/.exec(page)!
  // The settings of this broker have an alice.
  for (const line of block!.replaceAll('alice', 'carol').split('\n')) {
    const [, input = '', args] = /^(?:echo (.*) \| )?bayou (.*)$/.exec(line)!
    await output(root(), args!, { input })
  }
  assert.equal(JSON.parse(await output(root(), 'acls --principal carol --json')).acls.length, 2)
})
