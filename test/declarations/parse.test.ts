/** The text of a file of declarations. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parse as parseYaml, stringify } from 'yaml'
import { accessRules } from '../../src/api/access/access-rules.ts'
import { loadConfig } from '../../src/config/load.ts'
import { noDeclarations } from '../../src/declarations/declarations.ts'
import { parseDeclarations } from '../../src/declarations/parse.ts'
import { parseYamlFile } from '../../src/declarations/yaml-file.ts'
import { literalWarnings } from '../../src/security/acl-warnings.ts'
import { fc } from '../support/fast-check.ts'
import { firstSeed } from '../support/seeds.ts'

const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
const { config } = loadConfig({ flags: { '--authorizer-class-name': authorizer }, environment: {} })
const parse = (text: string) => parseDeclarations(text, config)
const acls = 'acls: ["TOPIC:LITERAL:a ALLOW READ * User:ann"]'
const file = `topics:
  - name: 007
    configs: &kept { retention.ms: 9223372036854775807, preallocate: False }
  - { name: b, partitions: 2, allowDataLoss: TRUE, configs: { <<: *kept, segment.ms: 5 } }
schemas:
  - { subject: b-value, type: json, schema: '{}', compatibility: full, references: [{ name: r, subject: s }] }
derived:
  - { name: c, sql: ' FROM b ', owner: 'User:ann' }
quotas:
  - { user: <default>, clientId: app, limits: { producer_byte_rate: 1e6, consumer_byte_rate: null } }
${acls}
`

test('values stay as they were written, with any line ending', () => {
  const configs = { 'retention.ms': '9223372036854775807', preallocate: 'false' }
  for (const text of [file, `\uFEFF${file.replaceAll('\n', '\r\n')}`])
    assert.partialDeepStrictEqual(parse(text), {
      topics: [
        { name: '007', partitions: null, configs, allowsDataLoss: false, line: 2 },
        { name: 'b', partitions: 2, configs: { ...configs, 'segment.ms': '5' }, allowsDataLoss: true, line: 4 },
      ],
      schemas: [{ type: 'JSON', compatibility: 'FULL', references: [{ version: -1 }], line: 6 }],
      derived: [{ name: 'c', sql: 'FROM b', owner: 'ann', from: undefined, onError: undefined }],
      quotas: [
        {
          entity: { user: null, 'client-id': 'app' },
          limits: new Map(Object.entries({ producer_byte_rate: 1e6, consumer_byte_rate: null })),
        },
      ],
      acls: [{ principal: 'User:ann', line: 11 }],
    })
  for (const text of ['# nothing\n{}', 'topics:']) assert.deepEqual(parse(text), noDeclarations)
  assert.deepEqual(parse('topics:\nacls: []'), { ...noDeclarations, listsAcls: true })
})

test('a file with only comments is an empty one', () => {
  for (const text of ['', ' \n', '# Generated.\n', '\uFEFF# a\r\n\r\n# b', '# a\n---\n'])
    assert.partialDeepStrictEqual(parse(text), { acls: null, problem: parse('').problem })
  assert.match(parse('').problem, /it is empty/)
})

test('a chain of merges adds no levels, and a chain of aliases does', () => {
  const chain = (count: number, link: (before: string, n: number) => string): string =>
    ['- &a0 { name: t0, partitions: 2 }', ...Array.from({ length: count }, (_, n) => `- &a${n + 1} ${link(`*a${n}`, n + 1)}`)].join('\n')
  const { value } = parseYamlFile(chain(500, (before, n) => `{ <<: ${before}, name: t${n} }`))
  assert.deepEqual([value.length, value.at(-1)], [501, { name: 't500', partitions: '2' }])
  assert.equal(parseYamlFile(chain(14, before => `[${before}]`)).value.length, 15)
  assert.match(parseYamlFile(chain(15, before => `[${before}]`)), /16 levels/)
  assert.match(parseYamlFile('&a { <<: *a }'), /16 levels/)
})

test('merges, aliases and keys mean what they mean to the library', () => {
  for (const text of [
    'a: &a { x: one, y: one }\nb: &b { y: two, z: two }\nc: { x: own, <<: [*b, *a] }\nd: { <<: &e { <<: *a, w: four } }\nf: *e',
    'a: &a one\nb: *a\nc: &a two\nd: [*a, ~, { *a : b }, k: v]\n__proto__: { "<<": x }\n? e\n',
  ])
    assert.deepEqual(parseYamlFile(text).value, parseYaml(text, { merge: true }))
})

test('a list or a star that is taken literally makes a denial invalid, and gets a warning otherwise', () => {
  const warningsOf = (acl: string) => literalWarnings(parse(`# a\nacls:\n- '${acl}'`).acls)
  for (const [acl, warning] of [
    ['TOPIC:LITERAL:a DENY READ * User:b,User:c', /one user/],
    ['TOPIC:LITERAL:a DENY READ * User:b User:c', /one user/],
    ['TOPIC:LITERAL:a DENY READ * User:b, c', /one user/],
    ['TOPIC:LITERAL:a DENY READ * User: b', /the space/],
    ['TOPIC:LITERAL:a DENY READ * User:svc-*', /not as a wildcard/],
    ['TOPIC:PREFIXED:pii-* DENY READ * User:b', /not as a wildcard/],
    ['TOPIC:PREFIXED:* DENY READ * User:b', /not as a wildcard/],
    ['GROUP:LITERAL:shop-* DENY READ * User:b', /not as a wildcard/],
    ['TOPIC:LITERAL:a,b DENY READ * User:b', /not a valid topic name/],
  ] as const) {
    assert.match(warningsOf(acl.replace('DENY', 'ALLOW')).join(), new RegExp(`^line 3: .*${warning.source}`))
    assert.match(parse(`# a\nacls:\n- '${acl}'`).problem, new RegExp(`^line 3: .*would deny nothing: .*${warning.source}`))
  }
  for (const acl of [
    'TOPIC:LITERAL:* ALLOW READ * User:*',
    'TOPIC:PREFIXED:pii-a.b_ DENY READ 10.0.0.0/8 User:CN=*.example.org,O=Shop, Inc',
    'TOPIC:LITERAL:@erase:people DENY DELETE * User:ann',
    'TOPIC:PREFIXED:shop/ DENY DESCRIBE * User:ann',
    'GROUP:LITERAL:a b,c ALLOW READ * User:Ann Lee',
    'CLUSTER:LITERAL:kafka-cluster ALLOW DESCRIBE * User:ann@example.org',
  ])
    assert.deepEqual(warningsOf(acl), [], acl)
})

test('every operation that a request needs can be denied', () => {
  for (const { type, operation } of Object.values(accessRules).flatMap(({ needs }) => needs))
    assert.equal(parse(`acls: ['${type}:LITERAL:kafka-cluster DENY ${operation} * User:ann']`).problem, undefined)
})

test('a problem names its line', () => {
  const bomb = Array.from({ length: 12 }, (_, i) => `a${i}: &a${i} [${(i === 0 ? `${'x'.repeat(999)},` : `*a${i - 1},`).repeat(9)}]`)
  for (const [text, problem] of [
    ['topics: []\ntopcis: []', /^line 2: topcis: there is no such key/],
    ['topics:\n- name: a\n  partition: 3', /^line 3: topics\[0\]\.partition: there is no such key/],
    ['topics:\n- name: a\n- partitions: 3', /^line 3: topics\[1\]\.name: needs a value/],
    ['topics:\n- { name: a, partitions: 0 }', /^line 2: .*partitions must be a number/],
    ['topics:\n- { name: a, configs: { cleanup.policy: compcat } }', /^line 2: .*Invalid value compcat/],
    ['topics: [{ name: a.b }]\nderived: [{ name: a_b, sql: x }]', /^line 2: .*collides with the entry in line 1/],
    ['schemas:\n- subject: a\n  schema: { type: string }', /^line 3: .*must be a text/],
    ['quotas:\n- user:\n  limits: {}', /^line 2: .*user: needs a value/],
    ['quotas:\n- { user: a, limits: { producer_rate: null } }', /^line 2: .*Invalid configuration key/],
    ['acls:\n- TOPIC:LITERAL:a ALLOW REED * User:a', /^line 2: .*not an ACL/],
    ['acls:\n- TOPIC:LITERAL:* ALLOW READ * User:*;TOPIC:LITERAL:b DENY READ * User:a', /^line 2: .*several ACLs/],
    ['acls:\n- TOPIC:LITERAL:a DENY READ * User:a\n  - TOPIC:LITERAL:b DENY READ * User:a', /^line 2: .*several ACLs/],
    ['acls:\n- TOPIC:LITERAL:a DENY READ * User:a;', /^line 2: .*semicolon/],
    ['topics: []\ntopics: []', /^line 2: .*unique/],
    ['topics: []\n---\nacls: []', /^line 2: .*one YAML document/],
    ['\ntopics: *none', /^line 2: .*without an anchor/],
    ['topics:\n- name: a\n  configs:\n    bayou.value.json.hints: **.*UnixNano:epoch-nanos,**.asInt:bigint', /^line 4: .*in quotes/],
    ['topics:\n- name: a\n  configs:\n    bayou.value.json.hints: **.a:text, **.b:text', /^line 4: .*in quotes/],
    ['topics: [{ name: a, configs: { bayou.value.json.hints: *.a:text,*.b:text } }]', /^line 1: .*in quotes/],
    ['acls:\n- *', /^line 2: .*in quotes/],
    ['topics: &a [*a]', /16 levels/],
    [bomb.join('\n'), /16 MiB/],
  ] as const) {
    const read = parse(text)
    assert.match('problem' in read ? read.problem : text, problem)
  }
})

test('the ACLs of an invalid file are known only if none can be missing', () => {
  assert.equal(parse(`topics: [{}]\n${acls}`).acls?.length, 1)
  for (const text of [`acl: []\n${acls}`, 'acls: [x]', `${acls}\n[`]) assert.equal(parse(text).acls, null)
  assert.equal(parseDeclarations(acls, { ...config, 'authorizer.class.name': '' }).acls, null)
})

test('any text comes back from YAML and from JSON, and any damage is located', async () => {
  const options = { seed: firstSeed + 152, numRuns: 60 }
  const roundTrip = fc.property(fc.string({ unit: 'binary', minLength: 1 }), user => {
    for (const print of [stringify, JSON.stringify] as ((value: unknown) => string)[])
      assert.partialDeepStrictEqual(parse(print({ quotas: [{ user, limits: {} }] })), { quotas: [{ entity: { user } }] })
  })
  await fc.assert(roundTrip, options)
  const damage = fc.property(fc.nat(file.length), fc.nat(5), fc.string({ maxLength: 3 }), (at, cut, text) => {
    const read = parse(file.slice(0, at) + text + file.slice(at + cut))
    if ('problem' in read) assert.match(read.problem, /^line \d+: /)
  })
  await fc.assert(damage, options)
})
