/** Users, ACLs and quotas. */
import assert from 'node:assert/strict'
import { pbkdf2Sync } from 'node:crypto'
import kafkajs from 'kafkajs'
import { DescribeClientQuotas } from '../../../protocol/messages/48-describe-client-quotas.ts'
import { AlterClientQuotas } from '../../../protocol/messages/49-alter-client-quotas.ts'
import { DescribeUserScramCredentials } from '../../../protocol/messages/50-describe-user-scram-credentials.ts'
import { AlterUserScramCredentials } from '../../../protocol/messages/51-alter-user-scram-credentials.ts'
import type { Scene } from '../scene.ts'
import { withClient } from './log.ts'

const acl = {
  resourceType: kafkajs.AclResourceTypes.TOPIC,
  resourceName: 'plain',
  resourcePatternType: kafkajs.ResourcePatternTypes.LITERAL,
  principal: 'User:shop',
  host: '*',
  operation: kafkajs.AclOperationTypes.READ,
  permissionType: kafkajs.AclPermissionTypes.ALLOW,
}
const entity = [{ entityType: 'user', entityName: 'shop' }]
const quota = { key: 'producer_byte_rate', value: 1_000_000 }
const scramSha256 = { mechanism: 1, iterations: 4096 }

export const security: Scene<null> = {
  name: 'users, ACLs and quotas',
  since: 'f4b097e',
  write: ({ main }) =>
    withClient(main, async client => {
      await main.side.admin.createAcls({ acl: [acl] })
      const salt = Buffer.from('salt')
      const user = { name: 'shop', ...scramSha256, salt, saltedPassword: pbkdf2Sync('shop-secret', salt, 4096, 32, 'sha256') }
      const { results } = await client.send(AlterUserScramCredentials, 0, { deletions: [], upsertions: [user] })
      const change = { entries: [{ entity, ops: [{ ...quota, remove: false }] }], validateOnly: false }
      assert.deepEqual([results[0]!.errorCode, (await client.send(AlterClientQuotas, 1, change)).entries[0]!.errorCode], [0, 0])
      return null
    }),
  check: ({ main }) =>
    withClient(main, async client => {
      assert.equal((await main.side.admin.describeAcls(acl)).resources.length, 1)
      const { results } = await client.send(DescribeUserScramCredentials, 0, { users: [{ name: 'shop' }] })
      assert.deepEqual(results[0]!.credentialInfos, [scramSha256])
      const { entries } = await client.send(DescribeClientQuotas, 1, { components: [], strict: false })
      assert.deepEqual(entries, [{ entity, values: [quota] }])
    }),
}
