/** Operations on users, ACLs and quotas. */
import { randomBytes } from 'node:crypto'
import { DescribeAcls } from '../../../../protocol/messages/29-describe-acls.ts'
import { CreateAcls } from '../../../../protocol/messages/30-create-acls.ts'
import { DeleteAcls } from '../../../../protocol/messages/31-delete-acls.ts'
import { DescribeClientQuotas } from '../../../../protocol/messages/48-describe-client-quotas.ts'
import { AlterClientQuotas } from '../../../../protocol/messages/49-alter-client-quotas.ts'
import { DescribeUserScramCredentials } from '../../../../protocol/messages/50-describe-user-scram-credentials.ts'
import { AlterUserScramCredentials } from '../../../../protocol/messages/51-alter-user-scram-credentials.ts'
import { mechanismCodes, mechanismOf } from '../../../api/access/scram-mechanisms.ts'
import { check } from '../../../calls/calls.ts'
import { idleAcl, idleDenial } from '../../../security/acl-warnings.ts'
import { nameOf, operations, patternTypes, permissions, resourceTypes } from '../../../security/acls.ts'
import { saltFrom, saltPassword, scramIterations, scramMechanisms } from '../../../security/scram.ts'
import type { ScramMechanism } from '../../../security/scram.ts'
import type { AclBinding, QuotaEntity, securityRoutes } from '../../../contract/security.ts'
import { compareText, invalid } from '../../../calls/context.ts'
import type { Context, Operations } from '../../../calls/context.ts'

/** The code that matches any value in an ACL filter. */
const ANY = 1
const SALT_BYTES = 17
const entityTypes = { user: 'user', clientId: 'client-id', ip: 'ip' } as const

export const securityOperations: Operations<keyof typeof securityRoutes> = {
  'GET /users': async (_, context) => ({ users: await usersOf(context, null) }),

  async 'PUT /users/:user'({ user: name, password }, context) {
    // HTTP Basic authentication ends the name at its first colon.
    if (/^\s|\s$|[:\p{Cc}]/u.test(name) && !(await usersOf(context, null)).some(user => user.name === name))
      throw invalid(`user ${JSON.stringify(name)}: a name must not contain a colon or a control character, or begin or end with a space`)
    const iterations = scramIterations.min
    // One request per mechanism, because a request may name a user only once (KIP-554).
    for (const mechanism of scramMechanisms) {
      const salt = saltFrom(randomBytes(SALT_BYTES))
      const saltedPassword = await saltPassword(mechanism, password, salt, iterations)
      const upsertions = [{ name, mechanism: mechanismCodes[mechanism], iterations, salt, saltedPassword }]
      check((await context.kafka.send(AlterUserScramCredentials, 0, { deletions: [], upsertions })).results[0]!, `user ${name}`)
    }
    return {}
  },

  async 'DELETE /users/:user'({ user: name }, context) {
    for (const mechanism of (await usersOf(context, name)).flatMap(({ mechanisms }) => mechanisms)) {
      const deletions = [{ name, mechanism: mechanismCodes[mechanism] }]
      check((await context.kafka.send(AlterUserScramCredentials, 0, { deletions, upsertions: [] })).results[0]!, `user ${name}`)
    }
    // Kafka has no API for derived topics.
    return {
      warnings: [
        `Any derived topics and views that ${name} owns keep running with that user's permissions. Run bayou doctor to list them.`,
      ],
    }
  },

  async 'GET /acls'({ principal, resourceType, resourceName }, { kafka }) {
    const response = await kafka.send(DescribeAcls, 3, {
      resourceTypeFilter: resourceType === undefined ? ANY : resourceTypes[resourceType],
      resourceNameFilter: resourceName ?? null,
      patternTypeFilter: ANY,
      principalFilter: principal ?? null,
      hostFilter: null,
      operation: ANY,
      permissionType: ANY,
    })
    check(response, 'ACLs')
    const acls = response.resources.flatMap(resource => resource.acls.map(entry => bindingOf({ ...resource, ...entry })))
    return { acls: acls.toSorted((a, b) => compareText(a.principal, b.principal) || compareText(a.resourceName, b.resourceName)) }
  },

  async 'POST /acls'({ acls, strict = false }, { kafka }) {
    for (const { resourceType: type, patternType: pattern, resourceName: name, ...entry } of acls) {
      const idle = (strict ? idleAcl : idleDenial)({ type, pattern, name, ...entry })
      if (idle !== null) throw invalid(idle)
    }
    const creations = acls.map(codesOf).map(codes => ({ ...codes, resourcePatternType: codes.patternType }))
    const { results } = await kafka.send(CreateAcls, 3, { creations })
    for (const [index, result] of results.entries()) check(result, `ACL ${index + 1} of ${acls.length}`)
    return {}
  },

  async 'POST /acls/delete'({ acls }, { kafka }) {
    const filters = acls.map(codesOf).map(codes => ({
      resourceTypeFilter: codes.resourceType,
      resourceNameFilter: codes.resourceName,
      patternTypeFilter: codes.patternType,
      principalFilter: codes.principal,
      hostFilter: codes.host,
      operation: codes.operation,
      permissionType: codes.permissionType,
    }))
    const { filterResults } = await kafka.send(DeleteAcls, 3, { filters })
    for (const [index, result] of filterResults.entries())
      for (const part of [result, ...result.matchingAcls]) check(part, `ACL ${index + 1} of ${acls.length}`)
    return { acls: filterResults.flatMap(({ matchingAcls }) => matchingAcls.map(bindingOf)) }
  },

  async 'GET /quotas'(_, { kafka }) {
    const response = await kafka.send(DescribeClientQuotas, 1, { components: [], strict: false })
    check(response, 'quotas')
    const quotas = (response.entries ?? []).map(({ entity, values }) => ({
      entity: Object.fromEntries(
        entity.map(({ entityType, entityName }) => [entityType === entityTypes.clientId ? 'clientId' : entityType, entityName]),
      ),
      limits: Object.fromEntries(values.map(({ key, value }) => [key, value])),
    }))
    return { quotas }
  },

  async 'PATCH /quotas'({ entity: named, limits }, { kafka }) {
    const entity = Object.entries(entityTypes).flatMap(([key, entityType]) => {
      const entityName = named[key as keyof QuotaEntity]
      return entityName === undefined ? [] : [{ entityType, entityName }]
    })
    const ops = Object.entries(limits).map(([key, value]) => ({ key, value: value ?? 0, remove: value === null }))
    check((await kafka.send(AlterClientQuotas, 1, { entries: [{ entity, ops }], validateOnly: false })).entries[0]!, 'quota')
    return {}
  },
}

/** Null stands for all users. */
async function usersOf({ kafka }: Context, name: string | null): Promise<{ name: string; mechanisms: ScramMechanism[] }[]> {
  const response = await kafka.send(DescribeUserScramCredentials, 0, { users: name === null ? null : [{ name }] })
  check(response, 'users')
  const users = response.results.map(result => {
    check(result, `user ${result.user}`)
    return { name: result.user, mechanisms: result.credentialInfos.flatMap(({ mechanism }) => mechanismOf(mechanism) ?? []) }
  })
  return users.toSorted((a, b) => compareText(a.name, b.name))
}

interface AclCodes extends Pick<AclBinding, 'principal' | 'host' | 'resourceName'> {
  readonly resourceType: number
  readonly patternType: number
  readonly operation: number
  readonly permissionType: number
}

function codesOf({ principal, host, resourceName, resourceType, patternType, operation, permission }: AclBinding): AclCodes {
  return {
    principal,
    host,
    resourceName,
    resourceType: resourceTypes[resourceType],
    patternType: patternTypes[patternType],
    operation: operations[operation],
    permissionType: permissions[permission],
  }
}

function bindingOf({ principal, host, resourceName, resourceType, patternType, operation, permissionType }: AclCodes): AclBinding {
  return {
    principal,
    permission: nameOf(permissions, permissionType)!,
    operation: nameOf(operations, operation)!,
    resourceType: nameOf(resourceTypes, resourceType)!,
    resourceName,
    patternType: nameOf(patternTypes, patternType)!,
    host,
  }
}
