/** Routes for users, ACLs and quotas. */
import { z } from 'zod'
import { operations, patternTypes, permissions, resourceTypes } from '../../../security/acls.ts'
import { done, kafkaString, nothing } from './route.ts'
import type { Routes } from './route.ts'

const namesOf = <Name extends string>(codes: Readonly<Record<Name, number>>) => z.enum(Object.keys(codes) as [Name, ...Name[]])

const mechanism = z.enum(['SCRAM-SHA-256', 'SCRAM-SHA-512'])
const user = z.strictObject({ user: kafkaString.min(1) })

const acl = z.strictObject({
  principal: kafkaString.describe('`User:alice`, or `User:*` for all.'),
  permission: namesOf(permissions).default('ALLOW'),
  operation: namesOf(operations),
  resourceType: namesOf(resourceTypes),
  resourceName: kafkaString.describe('`*` for all; `kafka-cluster` for the cluster.'),
  patternType: namesOf(patternTypes).default('LITERAL'),
  host: kafkaString.default('*'),
})
export type AclBinding = z.infer<typeof acl>
export const aclList = z.object({ acls: z.array(acl) })
const givenAcls = z.strictObject({ acls: z.array(acl).min(1).max(1000) })

const entityName = kafkaString.nullable().optional()
const entity = z
  .strictObject({ user: entityName, clientId: entityName, ip: entityName })
  .describe('A user, a client id, both, or an IP address. Null stands for the default of its kind.')
export type QuotaEntity = z.infer<typeof entity>
const quotaKey = z.enum([
  'producer_byte_rate',
  'consumer_byte_rate',
  'request_percentage',
  'controller_mutation_rate',
  'connection_creation_rate',
])

export const securityRoutes = {
  'GET /users': {
    id: 'listUsers',
    summary: 'The users in the store; those of the setting sasl.users are not listed',
    exposes: 'records',
    input: nothing,
    output: z.object({ users: z.array(z.object({ name: z.string(), mechanisms: z.array(mechanism) })) }),
  },
  'PUT /users/:user': {
    id: 'setUser',
    summary: 'Create a user or change its password, for both SCRAM mechanisms and PLAIN',
    exposes: 'change',
    input: user.extend({ password: z.string().min(1).max(1000) }),
    output: done,
  },
  'DELETE /users/:user': {
    id: 'deleteUser',
    summary: 'Delete a user; its ACLs stay',
    exposes: 'change',
    input: user,
    output: z.object({
      warnings: z.array(z.string()).optional().describe('They name the derived topics that go on with its rights. Absent before 0.9.0.'),
    }),
  },
  'GET /acls': {
    id: 'listAcls',
    summary: 'The ACLs that have the given fields; the error SECURITY_DISABLED without an authorizer',
    exposes: 'records',
    input: acl.pick({ principal: true, resourceType: true, resourceName: true }).partial(),
    output: aclList,
  },
  'POST /acls': { id: 'createAcls', summary: 'Create ACLs', exposes: 'change', input: givenAcls, output: done },
  'POST /acls/delete': {
    id: 'deleteAcls',
    summary: 'Delete exactly these ACLs; returns those that existed',
    exposes: 'change',
    input: givenAcls,
    output: aclList,
  },
  'GET /quotas': {
    id: 'listQuotas',
    summary: 'All quotas',
    exposes: 'records',
    input: nothing,
    output: z.object({ quotas: z.array(z.object({ entity, limits: z.partialRecord(quotaKey, z.number()) })) }),
  },
  'PATCH /quotas': {
    id: 'alterQuota',
    summary: 'Change the limits of an entity',
    exposes: 'change',
    input: z.strictObject({ entity, limits: z.partialRecord(quotaKey, z.number().nullable()).describe('Null removes a limit.') }),
    output: done,
  },
} as const satisfies Routes
