/** Runs what most tests run, and saves the code that V8 has compiled for it. Node's compile cache has only the top level of a module. */
import { startEmbeddedBroker } from '../../support/embedded-broker.ts'

await import('../../../src/cli/serve.ts')
await import('../../../storage/parquet/inline-parquet.ts')
const broker = await startEmbeddedBroker({ store: 'memory:' })
await fetch(`${broker.http}/api/v1/topics`)
await broker.stop()
Reflect.get(process, Symbol.for('bundle')).saveCode()
process.exit()
