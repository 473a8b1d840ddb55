/** Routes for users, ACLs and quotas. */
import { z } from 'zod'
import { operations, patternTypes, permissions, resourceTypes } from '../security/acls.ts'
import { done, kafkaString, nothing } from './route.ts'
import type { Routes } from './route.ts'

const namesOf = <Name extends string>(codes: Readonly<Record<Name, number>>) => z.enum(Object.keys(codes) as [Name, ...Name[]])

const mechanism = z.enum(['SCRAM-SHA-256', 'SCRAM-SHA-512'])
const user = z.strictObject({ user: kafkaString.min(1) })

const acl = z.strictObject({
  principal: kafkaString.describe('A principal such as `User:alice`, or `User:*` for all users.'),
  permission: namesOf(permissions).default('ALLOW'),
  operation: namesOf(operations),
  resourceType: namesOf(resourceTypes),
  resourceName: kafkaString.describe('Resource name. Use `*` for all resources, and `kafka-cluster` for the cluster.'),
  patternType: namesOf(patternTypes).default('LITERAL'),
  host: kafkaString.default('*'),
})
export type AclBinding = z.infer<typeof acl>
export const aclList = z.object({ acls: z.array(acl) })
const givenAcls = z.strictObject({ acls: z.array(acl).min(1).max(1000) })

const entityName = kafkaString.nullable().optional()
const entity = z
  .strictObject({ user: entityName, clientId: entityName, ip: entityName })
  .describe('A user, a client id, both, or an IP address. Null selects the default entity of that type.')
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
    summary: 'List the users stored in the cluster, excluding those from the sasl.users setting',
    exposes: 'records',
    input: nothing,
    output: z.object({
      users: z.array(z.object({ name: z.string(), mechanisms: z.array(mechanism) })),
      lastAdministrator: z.string().optional().describe('Set if only one user with a password may manage users and ACLs: its name.'),
    }),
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
    summary: "Delete a user; the user's ACLs are not deleted",
    exposes: 'change',
    input: user,
    output: z.object({
      warnings: z
        .array(z.string())
        .describe("Warnings about derived topics and views that keep running with the deleted user's permissions."),
    }),
  },
  'GET /acls': {
    id: 'listAcls',
    summary: 'List the ACLs that match the given fields; fails with SECURITY_DISABLED if no authorizer is configured',
    exposes: 'records',
    input: acl.pick({ principal: true, resourceType: true, resourceName: true }).partial(),
    output: aclList,
  },
  'POST /acls': {
    id: 'createAcls',
    summary: 'Create ACLs',
    exposes: 'change',
    input: givenAcls.extend({
      strict: z.boolean().optional().describe('Refuse an ALLOW that would have no effect. Such a DENY is always refused.'),
    }),
    output: done,
  },
  'POST /acls/delete': {
    id: 'deleteAcls',
    summary: 'Delete exactly these ACLs; returns those that existed',
    exposes: 'change',
    input: givenAcls,
    output: aclList,
  },
  'GET /quotas': {
    id: 'listQuotas',
    summary: 'List all quotas',
    exposes: 'records',
    input: nothing,
    output: z.object({ quotas: z.array(z.object({ entity, limits: z.partialRecord(quotaKey, z.number()) })) }),
  },
  'PATCH /quotas': {
    id: 'alterQuota',
    summary: 'Change the quota limits of a user, client id or IP address',
    exposes: 'change',
    input: z.strictObject({ entity, limits: z.partialRecord(quotaKey, z.number().nullable()).describe('Null removes a limit.') }),
    output: done,
  },
} as const satisfies Routes
