/** The real program in a real shell, and across a restart of its broker. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { freePort } from '../../scripts/minio.ts'
import { removeStore, startTestBroker } from '../support/broker.ts'
import { root } from '../support/source-scan.ts'
import { output } from './support.ts'

test('pipes, head and completion in bash; consume continues after a restart', async t => {
  // The broker must not take these for settings.
  let broker = await startTestBroker({
    port: await freePort(),
    env: { BAYOU_URL: 'http://127.0.0.1:1', BAYOU_BROKER: '127.0.0.1:1', BAYOU_PASSWORD: 'x' },
  })
  t.after(async () => {
    await broker.stop()
    await removeStore(broker.store)
  })
  const env = { BAYOU_BROKER: broker.address }
  const script = `set -eo pipefail
    bayou() { "$0" "$PROGRAM" "$@"; }
    printf 'one\\ntwo\\n' | bayou produce numbers
    bayou consume numbers -e | head -1
    eval "$(bayou completion bash)"
    COMP_WORDS=(bayou consume nu) COMP_CWORD=2
    _bayou
    echo "\${COMPREPLY[@]}"`
  const variables = { ...process.env, ...env, PROGRAM: join(root, 'bin', 'bayou.js') }
  assert.deepEqual(await promisify(execFile)('bash', ['-c', script, process.execPath], { env: variables }), {
    stdout: 'one\nnumbers\n',
    stderr: '',
  })

  const started = Promise.withResolvers<void>()
  const consuming = output(env, 'consume numbers --from earliest -n 3', { onOutput: () => started.resolve() })
  await started.promise
  await broker.stop()
  broker = await startTestBroker({ store: broker.store, port: Number(broker.address.split(':')[1]) })
  await output(env, 'produce numbers', { input: 'three' })
  assert.equal(await consuming, 'one\ntwo\nthree\n')
})
