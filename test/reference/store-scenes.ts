/** What the administrator of the MinIO does under load (docs/MINIO.md, "In production"). */
import assert from 'node:assert/strict'
import { until } from '../failover/until.ts'
import { createAuthority } from '../support/certificates.ts'
import type { Deployment } from './deployment.ts'
import type { Pod } from './pod.ts'
import type { Scene } from './scenes.ts'
import { note } from './time.ts'

/** Resolves when so many brokers report the error, and its alert is pending. */
async function reported({ prometheus }: Deployment, code: string, brokers = 1): Promise<void> {
  const query = `bayou_store_findings{code="${code}"} > 0 and on (code) ALERTS{alertname="BayouStoreUnsafe"}`
  await until(`${code} is reported`, async () => (await prometheus.query(query)).length >= brokers)
  note(`${code} is reported`)
}

async function goOn({ applications }: Deployment): Promise<void> {
  assert.deepEqual(await applications.catchUp(150), [])
}

/** Each start reads the journal and the rules. */
async function restart(pod: Pod): Promise<void> {
  await pod.kill()
  await pod.start()
}

export const storeScenes: readonly Scene[] = [
  {
    name: 'admin-changes',
    about: 'in turn: a quota is reached, the CA and the keys are renewed, a rule expires all objects, and the journal is deleted',
    targets: [],
    async play(deployment, { leader }) {
      const { store, brokers, tools } = deployment
      await store.administer(tools.mc, 'quota set company/lake --size 1')
      await reported(deployment, 'store.full')
      await store.administer(tools.mc, 'quota clear company/lake')
      await goOn(deployment)

      const authority = await createAuthority('Renewed authority')
      brokers.apply('minio-ca', { 'ca.crt': `${store.authority.cert}\n${authority.cert}` })
      store.keys.AWS_SECRET_ACCESS_KEY = 'renewed-secret'
      brokers.apply('minio-keys', store.keys)
      await store.restart({ authority })
      await goOn(deployment)

      await store.administer(tools.mc, 'ilm rule add company/lake --expire-days 30')
      await restart(leader)
      await reported(deployment, 'store.expiry')
      await goOn(deployment)
      // Without the journal's first entry, the rule would count as due, and records would be refused (test/doctor/expiry-guard.slow.ts).
      await store.administer(tools.mc, 'ilm rule rm --all --force company/lake')

      await brokers.whole()
      await store.administer(tools.mc, 'rm --recursive --force company/lake/prod/meta/journal/')
      await reported(deployment, 'store.journal')
      await restart(leader)
    },
  },
  {
    name: 'admin-adds-pool',
    about: 'MinIO gets a second pool, the brokers halt, and all data moves to the new pool',
    targets: [],
    async play(deployment) {
      const { store, brokers, tools } = deployment
      await store.restart({ pools: ['first', 'second'] })
      await reported(deployment, 'store.guarantees', brokers.pods.length)
      await Promise.all(brokers.pods.map(pod => pod.kill()))
      await store.administer(tools.mc, `admin decommission start company ${store.drivesOf('first')}`)
      const status = (): Promise<string> =>
        store.administer(tools.mc, 'admin decommission status company').catch((error: unknown) => {
          // MinIO sometimes answers so while it moves objects.
          assert.match(String(error), /please try again/)
          return ''
        })
      await until('the first pool is empty', async () => /Complete/.test(await status()))
      await store.restart({ pools: ['second'] })
      await Promise.all(brokers.pods.map(pod => pod.start()))
    },
  },
]
