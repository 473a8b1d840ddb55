/** Tells the user of `bayou apply` about stored ACLs that the file does not list. Their lines may have been removed, which revokes nothing. */
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { Declarations } from '../declarations/declarations.ts'
import { aclText } from '../security/acls.ts'
import type { Acl, ResourceType } from '../security/acls.ts'
import type { ApplyContext } from './context.ts'

const NAMED_MAX = 20
const flags: Partial<Record<ResourceType, string>> = { TOPIC: '--topic', GROUP: '--group', TRANSACTIONAL_ID: '--transactional-id' }

/** A file without the section `acls` is compared only with the ACLs of its own topics. The caller must be allowed to list ACLs. */
export async function unlistedAcls({ acls, listsAcls, topics, derived }: Declarations, { parts, clock }: ApplyContext): Promise<string[]> {
  const store = parts.broker.acls
  const listed = new Set(acls.map(aclText))
  const names = new Set([...topics, ...derived].map(({ name }) => name))
  const unlisted: Acl[] = []
  const timeSlice = new TimeSlice(clock)
  for (const [pattern, entries] of store.all()) {
    if (listsAcls !== true && !(pattern.type === 'TOPIC' && names.has(pattern.name))) continue
    for (const entry of entries) {
      const acl = { ...pattern, ...entry }
      if (!listed.has(aclText(acl)) && !store.isConfigured(acl)) unlisted.push(acl)
      if (timeSlice.isOver) await timeSlice.next()
    }
  }
  const notes = unlisted
    .slice(0, NAMED_MAX)
    .map(acl => `The ACL ${aclText(acl)} is not in the file and was left in place. To remove it: ${removalOf(acl)}`)
  const more = unlisted.length - notes.length
  return more === 0 ? notes : [...notes, `${more} more ACLs are not in the file and were left in place. To list them all: bayou acls list`]
}

function removalOf({ type, pattern, name, permission, operation, host, principal }: Acl): string {
  const flag = flags[type]
  if (flag === undefined && type !== 'CLUSTER') return 'use kafka-acls.sh'
  const entry = ['--principal', principal, '--operation', operation.toLowerCase(), '--host', host]
  const words = [
    ...entry,
    ...(flag === undefined ? ['--cluster'] : [flag, name]),
    ...(pattern === 'PREFIXED' ? ['--prefixed'] : []),
    ...(permission === 'DENY' ? ['--deny'] : []),
  ]
  return `bayou acls delete ${words.map(word => (/^[\w.:/@-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`)).join(' ')}`
}
