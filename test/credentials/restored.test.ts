/** Credentials for a table during erasures. */
import assert from 'node:assert/strict'
import { Registry } from 'prom-client'
import { CredentialVendor } from '../../src/http/credentials/credential-vendor.ts'
import { objectsWith } from '../erase/search.ts'
import { Site } from '../erase/site.ts'
import { simulated } from '../erase/support.ts'

/** Returns the steps of the running erasure in which the vendor would ask STS. */
async function stepsWithCredentials(site: Site): Promise<string[]> {
  const { engine, journal } = site.broker
  const config = { 'table.credentials.enable': true }
  const vendor = new CredentialVendor({ config, env: site.env, journal, engine, metrics: { registry: new Registry() } })
  // The vendor reads this only for a request to STS.
  const caller = {
    require() {},
    get holder(): never {
      throw new Error('asks STS')
    },
  }
  const steps = new Set<string>()
  for (let isOver = false; !isOver; await site.env.clock.sleep(500)) {
    const { message } = await vendor.vend(site.topic('people'), 'folder', { caller }).catch(error => error)
    const [erasure] = journal.state.erasures.values()
    if (message === 'asks STS') steps.add(erasure?.step ?? 'done')
    else assert.match(message, /people is restored|topic was restored/)
    isOver = erasure === undefined && steps.has('done')
  }
  return [...steps]
}

simulated('a restored topic gets credentials when no version of its table has erased records; other erasures hold up none', async env => {
  const live = await new Site(env).start()
  await live.send('people', 'alice:secret-1 bob:1')
  const backup = await live.backUp()
  const erasing = live.erase('people', 'alice')
  while (live.broker.journal.state.erasures.size === 0) await env.clock.sleep(1)
  assert.ok((await stepsWithCredentials(live)).includes('history'))
  await erasing

  const restored = new Site(env)
  await restored.restore(backup, live)
  await restored.start()
  assert.deepEqual(await stepsWithCredentials(restored), ['done'])
  assert.deepEqual(await objectsWith(restored.store, 'secret-'), [])
})
