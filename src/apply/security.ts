/** Plans declared quotas and ACLs, which Kafka requests then set. */
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import { inChunks } from '../calls/calls.ts'
import type { QuotaAlteration } from '../metadata/quota-store.ts'
import { entityText } from '../quotas/quota-entity.ts'
import { canMatch } from '../security/acl-hosts.ts'
import { aclText } from '../security/acls.ts'
import type { Acl } from '../security/acls.ts'
import { onCluster } from '../callers/caller.ts'
import type { ApplyContext } from './context.ts'
import { InvalidEntry, changeText } from './plan.ts'
import type { Plan } from './plan.ts'

const ACLS_PER_REQUEST = 1000

export async function planQuota({ entity, limits }: QuotaAlteration, context: ApplyContext): Promise<Plan | null> {
  const { caller, parts } = context
  caller.require(onCluster('DESCRIBE_CONFIGS'), 'declaring a quota')
  const current = new Map(Object.entries(parts.broker.quotaStore.all().get(entityText(entity)) ?? {}))
  const changed = [...limits].filter(([key, value]) => (current.get(key) ?? null) !== value)
  if (changed.length === 0) return null
  caller.require(onCluster('ALTER_CONFIGS'), 'this change')
  return {
    isNew: current.size === 0,
    changes: changed.map(([key, value]) => changeText(key, current.get(key), value)),
    async apply() {
      const { user, 'client-id': clientId, ip } = entity
      await context.run('PATCH /quotas', { entity: { user, clientId, ip }, limits: Object.fromEntries(changed) })
      return []
    },
  }
}

export async function planAcls(acls: readonly Acl[], context: ApplyContext): Promise<Plan | null> {
  const { caller, parts, clock } = context
  const missing = new Map<string, Acl>()
  const timeSlice = new TimeSlice(clock)
  for (const acl of acls) {
    if (!canMatch(acl.host)) throw new InvalidEntry(`The host ${acl.host} must be *, an IP address or a CIDR range.`)
    if (!parts.broker.acls.has(acl)) missing.set(aclText(acl), acl)
    if (timeSlice.isOver) await timeSlice.next()
  }
  if (missing.size === 0) return null
  caller.require(onCluster('ALTER'), 'this change')
  return {
    isNew: true,
    changes: [...missing.keys()],
    async apply() {
      for (const some of inChunks([...missing.values()], ACLS_PER_REQUEST)) {
        const bindings = some.map(acl => ({ ...acl, resourceType: acl.type, patternType: acl.pattern, resourceName: acl.name }))
        await context.run('POST /acls', { acls: bindings })
      }
      return []
    },
  }
}
