/** Names the ACLs that can match no client. */
import { idleAcls } from '../security/acl-warnings.ts'
import type { AclEntries } from '../security/authorizer.ts'
import type { Finding } from './finding.ts'

export function checkAcls(all: AclEntries): Finding[] {
  return idleAcls(all).map(({ reason, count, acls }) => {
    const others = count > acls.length ? `; and ${count - acls.length} more` : ''
    const message = `These ACLs cannot match any client, because ${reason}: ${acls.join('; ')}${others}.`
    const advice = 'Create corrected ACLs, then delete the listed ones.'
    return { id: 'security.idle-acls', severity: 'warning', subject: 'ACLs', message, advice }
  })
}
