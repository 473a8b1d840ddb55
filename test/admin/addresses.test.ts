/** Addresses in responses are whole, and have no passwords. */
import assert from 'node:assert/strict'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { start } from '../../src/start/embedded.ts'
import { apiAt, newTopic } from './support.ts'

test('the word "at" in the path of a store is a part of the path', async t => {
  const store = realpathSync(mkdtempSync(join(tmpdir(), 'bayou at httpd ')))
  t.after(() => rmSync(store, { recursive: true }))
  await using broker = await start({ store })
  const api = apiAt(broker.url!)
  const topic = await newTopic(api)
  const { location, endpoint } = await api.call('GET /topics/:topic/table', { topic })
  assert.deepEqual([location, endpoint], [`${store}/topics/${topic}`, null])
})

test('the settings hide the password in a URL', async () => {
  const name = 'sasl.oauthbearer.jwks.endpoint.url'
  await using broker = await start({
    listeners: 'PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0',
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
    'sasl.oauthbearer.expected.audience': 'kafka',
    [name]: 'https://reader:secret@127.0.0.1:1/keys',
  })
  const { settings } = await apiAt(broker.url!).call('GET /settings', {})
  assert.equal(settings.find(setting => setting.name === name)?.value, 'https://reader:***@127.0.0.1:1/keys')
})
