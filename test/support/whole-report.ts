/**
 * Loaded before the tests of every file (npm test, .ci/run). With `--test-force-exit` Node ends the process of a test file while parts
 * of its report are still on their way to the runner, which then silently lacks tests (nodejs/node#64833). With blocking writes nothing can
 * be cut off.
 */
import { isMainThread } from 'node:worker_threads'
import { trackTestsCheaply } from './running-test.ts'

const handle: unknown = process.env['NODE_TEST_CONTEXT'] === undefined ? null : Reflect.get(process.stdout, '_handle')
if (typeof handle === 'object' && handle !== null && 'setBlocking' in handle && typeof handle.setBlocking === 'function')
  handle.setBlocking(true)

if (process.env['NODE_TEST_CONTEXT'] !== undefined && isMainThread) trackTestsCheaply()
