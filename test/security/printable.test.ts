/** No secret and no control character reaches a terminal or a metric. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { loadConfig } from '../../src/config/load.ts'
import { configTable } from '../../src/config/print.ts'
import { printable } from '../../src/config/printable.ts'
import { Metrics } from '../../src/metrics/metrics.ts'

const hostile = 'a\u001b[2J\u009b\u007f\r\u202e\u0007z'
const control = /[^\P{Cc}\n]|\u202e/u

test('both formats of the log escape control characters and hide passwords in URLs', () => {
  const script = `
    import { createLogger } from ${JSON.stringify(import.meta.resolve('../../src/logging/logging.ts'))}
    const text = ${JSON.stringify(`${hostile} https://me:hunter2@host/`)}
    for (const format of ['json', 'pretty']) {
      createLogger({ 'log.level': 'info', 'log.format': format }).warn({ user: text, [text]: 1, err: new Error(text) }, text + '\\nforged')
    }`
  const output = execFileSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' })
  assert.doesNotMatch(output, control)
  assert.doesNotMatch(output, /hunter2|^forged/m)
  assert.equal(JSON.parse(output.split('\n')[0]).user, `${hostile} https://me:***@host/`)
  assert.match(output, /WARN.*a\\u001b\[2J/)
})

test('labels that clients choose are escaped', async () => {
  const metrics = new Metrics()
  metrics.pushed.set(hostile, [{ name: hostile, attributes: new Map([[hostile, hostile]]), value: 1 }])
  const text = await metrics.registry.getSingleMetricAsString('bayou_client_metric')
  assert.match(text, /client="a\\\\u001b/)
  assert.doesNotMatch(text, control)
})

test('addresses without a password stay as they are', () => {
  for (const text of ['http://host:9644/a@b', 's3://bucket/a:b@c', 'http://[::1]:80/@', 'SSL://h:1,x@y'])
    assert.equal(printable(text), text)
})

test('messages about settings show neither', () => {
  const load = (file: string, flags = {}) =>
    loadConfig({ flags: { '--config': 'a.properties', ...flags }, environment: {}, readFile: () => file })
  const mistakes = [
    ['store=s3://key:hunter2/x@bucket'],
    ['ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIIhunter2+abc\n'],
    ['user_admin="hunter2"'],
    ['my.own.thing=hunter2'],
    ['', { '--sasl-users': 'admin:correct', hunter2: true }],
    ['', { [`--${hostile}`]: hostile }],
  ] as const
  for (const [file, flags] of mistakes) {
    assert.throws(
      () => load(file, flags),
      ({ name, message }) => name === 'ConfigError' && !message.includes('hunter2') && !control.test(message),
      file,
    )
  }
  const table = configTable(load('sasl.oauthbearer.jwks.endpoint.url=https://me:hunter2@host/\nbroker.rack=a\\u001bb'))
  assert.doesNotMatch(table, control)
  assert.doesNotMatch(table, /hunter2/)
})
