/** The process of one job. Its working directory is the scratch folder. It answers calls, one at a time, until the broker kills it. */
import type { Call, ChildLimits, Reply } from '../calls.ts'
import { SqlError } from '../errors.ts'
import type { Database } from './database.ts'
import { watchSelf } from './self-watch.ts'

const limits = JSON.parse(process.argv[2]!) as ChildLimits

function send(reply: Reply): Promise<void> {
  // If that fails, the broker is gone, which `watchSelf` notices.
  return new Promise(resolve => process.send!(reply, () => resolve()))
}

function sendError(error: unknown): Promise<void> {
  const { kind, message, hint } = error instanceof SqlError ? error : new SqlError('failed', `the query has failed: ${String(error)}`)
  return send({ error: { kind, message, hint } })
}

async function open(): Promise<Database> {
  try {
    await import('./duckdb.ts')
  } catch (error) {
    const isMissing = /^(ERR_)?MODULE_NOT_FOUND$/.test((error as NodeJS.ErrnoException).code ?? '')
    throw new SqlError(
      'unavailable',
      `SQL needs the optional package @duckdb/node-api, which ${isMissing ? 'is not installed on the broker' : `cannot be loaded: ${String(error)}`}`,
      'Run npm install @duckdb/node-api@2.0.0-r.1 in the project that has Bayou, or install Bayou again with --include=optional.',
    )
  }
  return await (await import('./database.ts')).Database.open(limits, rows => send({ rows }))
}

watchSelf(limits, sendError)
const opening = open()
opening.catch(sendError)
process.on('message', (call: Call) => void opening.then(database => database.answer(call)).then(result => send({ result }), sendError))
