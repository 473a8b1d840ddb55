/** No route is without a rule, or without its line in the grid that `grid.slow.ts` runs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startCluster } from '../admin/support.ts'
import { gridRoutes } from './route-grid.ts'

test('the routes and their rules are those of the grid', async () => {
  const prefixes = { '/api/v1/*': '/api/v1', '/iceberg/*': '/iceberg/v1' }
  const declared = {}
  // With `auto`, /metrics is open and leaves out names: see test/security/absent-security.test.ts.
  for (const service of (await startCluster(1, { '--http-auth': 'none' })).brokers[0].httpServices)
    for (const { key, rule } of (await service.routes()).all) {
      const { admits, exposes, acl } = rule
      const whole = key.replace(' ', ` ${prefixes[service.dialect.paths[0]] ?? ''}`)
      declared[whole] = admits !== 'users' ? 'open' : exposes === 'nothing' ? 'always' : exposes
      // The Kafka guard writes the audit log for its requests, and the gate for what it requires itself.
      if (exposes === 'change') assert.ok(acl === 'kafka' || typeof acl === 'function', `${whole} changes something without an audit`)
      if (admits !== 'users') assert.deepEqual([exposes, acl], ['nothing', 'none'], whole)
      if (acl === 'none') assert.equal(gridRoutes.find(route => route.key === whole)?.stranger, 'shown', whole)
    }
  assert.deepEqual(declared, Object.fromEntries(gridRoutes.map(({ key, level }) => [key, level])))
})
