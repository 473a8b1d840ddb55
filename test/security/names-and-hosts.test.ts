/** What ACLs are compared with. The expected values are those of Kafka 4.4's classes on Java 25. */
import assert from 'node:assert/strict'
import { X509Certificate, generateKeyPairSync } from 'node:crypto'
import { test } from 'node:test'
import { aclOf } from '../../src/api/access/acl-codes.ts'
import { warnOfIdleAcls } from '../../src/security/acl-warnings.ts'
import { parseAcl } from '../../src/security/acls.ts'
import { Authorizer } from '../../src/security/authorizer.ts'
import { distinguishedName } from '../../src/security/distinguished-name.ts'
import { parsePrincipalRules } from '../../src/security/principal-rules.ts'
import { recordingLogger } from '../server/harness.ts'
import { fc } from '../support/fast-check.ts'

const aclsOf = (...entries: string[]) =>
  new Map([[{ type: 'TOPIC', pattern: 'LITERAL', name: 't' }, entries.map(entry => parseAcl(`TOPIC:LITERAL:t ${entry} User:*`))]])

function mayWrite(acls, address: string): boolean {
  const access = new Authorizer({ superUsers: new Set(), allowIfNoAcl: false, acls: () => acls }).accessOf(
    { type: 'User', name: 'a' },
    address,
  )
  return access.can('WRITE', 'TOPIC', 't')
}

test('the host of an ACL can be a network', () => {
  const cases = [
    ['10.0.0.0/8', ['/10.0.0.0', '10.255.255.255', '::ffff:10.0.0.1'], ['11.0.0.0', '9.255.255.255', '::a00:1']],
    ['010.1.2.3/31', ['10.1.2.2'], ['10.1.2.4']],
    ['0.0.0.0/0', ['200.1.1.1'], ['::1']],
    ['::/0', ['::1'], ['10.0.0.1', '::ffff:10.0.0.1']],
    ['2001:DB8:0:0:0:0:0:5/127', ['2001:db8::4'], ['2001:db8::6']],
    ['[fe80::]/10', ['fe80::1%1'], ['fec0::1']],
    ['0:0:0:0:0:0:0:1', ['::1'], ['::2']],
    ['10.0.0.0/33', [], ['10.0.0.0']],
  ] as const
  for (const [host, inside, outside] of cases) {
    for (const address of [...inside, ...outside]) {
      assert.equal(mayWrite(aclsOf(`ALLOW WRITE ${host}`), address), inside.includes(address), `${host} ${address}`)
      assert.equal(mayWrite(aclsOf('ALLOW ALL *', `DENY WRITE ${host}`), address), outside.includes(address), `${host} ${address}`)
    }
  }
})

test('a malformed network is refused', () => {
  const create = (host: string) =>
    aclOf({ resourceType: 2, resourceName: 't', resourcePatternType: 3, principal: 'User:a', host, operation: 2, permissionType: 2 })
  for (const host of [
    '10.0.0.0/33',
    '10.0.0/8',
    '10.0.0.256/8',
    '10.0.0.0/',
    'a/8',
    '10.0.0.0/255.0.0.0',
    '::/129',
    '::ffff:10.0.0.0/104',
  ]) {
    assert.match(create(host), /^Invalid CIDR notation/, host)
  }
  assert.equal(create('10.0.0.0/8').host, '10.0.0.0/8')
})

test('ACLs without an effect are named at the start', () => {
  const { log, lines } = recordingLogger()
  const acls = aclsOf('DENY ALL *', 'DENY ALL 10.0.0.0/8', 'DENY ALL app.example.com')
  warnOfIdleAcls(new Map(), log)
  warnOfIdleAcls(acls, log)
  assert.deepEqual(
    lines.map(({ fields }) => fields),
    [{ count: 1, acls: ['TOPIC:LITERAL:t DENY ALL app.example.com User:*'] }],
  )
})

const hex = (text: string): Buffer => Buffer.from(text, 'hex')
function der(tag: number, ...parts: Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const length = content.length < 128 ? [content.length] : [0x82, content.length >> 8, content.length & 255]
  return Buffer.concat([Buffer.from([tag, ...length]), content])
}
const attribute = (type: string, value: string | Buffer, tag = 0x0c) => der(0x30, der(6, hex(type)), der(tag, Buffer.from(value)))
const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ type: 'spki', format: 'der' })

/** A certificate without a signature. Each argument has the attributes of one relative name. */
function certificate(...names: Buffer[][]): X509Certificate {
  const [algorithm, time] = [hex('300a06082a8648ce3d040302'), der(0x17, Buffer.from('250101000000Z'))]
  const [issuer, subject] = [[[attribute('550403', 'issuer')]], names].map(all => der(0x30, ...all.map(name => der(0x31, ...name))))
  const signed = der(0x30, hex('a003020102020101'), algorithm, issuer, der(0x30, time, time), subject, key)
  return new X509Certificate(der(0x30, signed, algorithm, hex('03020000')))
}

test('the subject of a certificate is written as Java writes it', () => {
  const cases = [
    [[], ''],
    [[[attribute('55040a', 'Shop')], [attribute('550409', '1 Main St')], [attribute('550403', 'a')]], 'CN=a,STREET=1 Main St,O=Shop'],
    [[[attribute('550405', '12345', 0x13)]], '2.5.4.5=#13053132333435'],
    [[[attribute('2a864886f70d010901', 'a@b')]], '1.2.840.113549.1.9.1=#0c03614062'],
    [[[attribute('550403', 'a'), attribute('0992268993f22c640101', 'b')]], 'CN=a+UID=b'],
    [[[attribute('550403', '  a=b, c + #d;"\\<>\0\n ')]], 'CN=\\ \\ a\\=b\\, c \\+ \\#d\\;\\"\\\\\\<\\>\\00\n\\ '],
    [
      [[attribute('550403', 'Jürgen 日')], [attribute('550407', hex('00fc'), 0x1e)], [attribute('550408', hex('fc'), 0x14)]],
      'ST=ü,L=ü,CN=Jürgen 日',
    ],
    [[[attribute('550403', '12', 0x12)]], 'CN=#12023132'],
  ] as const
  for (const [names, expected] of cases) assert.equal(distinguishedName(certificate(...names)), expected)
})

test('no value can pose as further attributes', async () => {
  const value = fc.string({ unit: fc.constantFrom(...'CN=,+\\ \n"#a'.split('')) })
  const property = fc.property(value, text => {
    const name = distinguishedName(certificate([attribute('550403', text)]))!.slice('CN='.length)
    assert.doesNotMatch(name.replaceAll(/\\./gs, ''), /[,+=#]/)
    assert.equal(name.replaceAll(/\\(.)/gs, '$1'), text)
  })
  await fc.assert(property, { numRuns: 200 })
  assert.equal(distinguishedName({ raw: hex('30800000') }), null)
})

test('mapping rules replace as in Java, and refuse what only Java knows', () => {
  const cases = {
    'RULE:(?i)^cn=([^,]*).*/$1/U': 'AL',
    'RULE:^CN=([^,]*).*/a\\/$1\\$/': 'a/Al$',
    'RULE:^CN=(?<n>[^,]*).*/${n}/': 'Al',
    'RULE:^CN=.*/<$0>/': '<CN=Al,O=x>',
    'RULE:CN=(.*?)/$1/': 'Al,O=x',
  }
  for (const [rule, name] of Object.entries(cases)) assert.equal(parsePrincipalRules(rule)!('CN=Al,O=x'), name, rule)
  assert.equal(parsePrincipalRules('RULE:^CN=(\\p{Alpha}+)/$1/,DEFAULT'), null)
})
