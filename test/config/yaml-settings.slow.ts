import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { ConfigError, loadConfig } from '../../src/config/load.ts'
import { fc } from '../support/fast-check.ts'

const folder = mkdtempSync(join(tmpdir(), 'bayou-yaml-'))
after(() => rmSync(folder, { recursive: true }))

function configOf(content: string) {
  const path = join(folder, 'bayou.yaml')
  writeFileSync(path, content)
  return loadConfig({ flags: { '--config': path }, environment: {} }).config
}

/** Empty if the file is accepted. */
function problemOf(content: string): string {
  try {
    configOf(content)
    return ''
  } catch (error) {
    if (error instanceof ConfigError) return error.message
    throw error
  }
}

test('lines that end with CR alone keep the settings after a comment', () => {
  assert.equal(configOf('node.id: 3 # the third\rhttp.auth: basic\r')['http.auth'], 'basic')
})

test('a text that looks like a number or a boolean keeps its spelling', () => {
  for (const text of ['1', '007', '1.10', '1e3', '0x1F', 'true', 'False', '.inf', '12345678901234567890123']) {
    const config = configOf(`broker.rack: ${text}\nssl: {key.password: ${text}}\nlistener.name.plaintext.ssl.key.password: ${text}`)
    assert.deepEqual(
      [config['broker.rack'], config['ssl.key.password'], config['listener.name']['plaintext.ssl.key.password']],
      [text, text, text],
    )
  }
  assert.equal(loadConfig({ flags: {}, environment: {}, values: { 'broker.rack': 1 } }).config['broker.rack'], '1')
})

test('numbers, booleans and aliases have all the forms of YAML', () => {
  assert.equal(configOf('log.retention.hours: 1e2')['log.retention.ms'], 100 * 3_600_000)
  const config = configOf('num.partitions: &n 0x10\nnode.id: *n\ntable.flush.bytes: 1e6\nhttp.metrics.public: True\nbroker.rack: *n')
  assert.deepEqual(
    [config['num.partitions'], config['node.id'], config['table.flush.bytes'], config['http.metrics.public'], config['broker.rack']],
    [16, 16, 1_000_000, true, '0x10'],
  )
})

test('a password without the quotes that it needs is refused with that cause, and is not shown', () => {
  for (const password of [
    '*Winter',
    '!Winter',
    '&Winter',
    '#Winter',
    '{Winter}',
    '{Winter',
    '[Winter]',
    '@Winter',
    '%Winter',
    'a: Winter',
  ]) {
    for (const name of ['schema.registry.password', 'sasl.users']) {
      const problem = problemOf(`${name}: ${password}\nnode.id: 1\n`)
      assert.match(problem, /in quotes/, password)
      assert.doesNotMatch(problem, /Winter/)
    }
  }
  assert.doesNotMatch(problemOf('sasl: {users:admin:Winter}'), /Winter|^$/)
})

test('whatever surrounds a password, it is in no message and causes no other error', async () => {
  const marks = fc.string({ unit: fc.constantFrom(...'*&!#%@`[]{}|>:,?-"\'\\ \ta'.split('')), maxLength: 4 })
  await fc.assert(
    fc.property(marks, marks, (before, behind) => {
      assert.doesNotMatch(problemOf(`ssl.key.password: ${before}Winter${behind}\nnode.id: 1\n`), /Winter/)
    }),
    { numRuns: 500 },
  )
})

test('aliases that make a file endless are refused', () => {
  assert.match(problemOf('a: &a {b: *a}'), /contains itself/)
  const doubling = Array.from({ length: 30 }, (_, i) => `a${i + 1}: &a${i + 1} [*a${i}, *a${i}]`)
  assert.match(problemOf(['a0: &a0 x', ...doubling].join('\n')), /expands more than 10000 times/)
})
