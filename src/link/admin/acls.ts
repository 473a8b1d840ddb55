/** Reads the ACLs of a source that the clients of a link's topics need. */
import { KafkaError } from '../../../protocol/errors.ts'
import { DescribeAcls } from '../../../protocol/messages/29-describe-acls.ts'
import type { AclBinding } from '../../contract/security.ts'
import { nameOf, operations, patternTypes, permissions, resourceTypes, wildcard } from '../../security/acls.ts'
import { topicsOfLink } from '../mirror-changes.ts'
import { matcherOf } from '../patterns.ts'
import { SourceError, refusalText } from '../source/source-error.ts'
import { linkNamed, withSource } from './context.ts'
import type { AdminContext } from './context.ts'

const ANY = 1
const everyAcl = {
  resourceTypeFilter: ANY,
  resourceNameFilter: null,
  patternTypeFilter: ANY,
  principalFilter: null,
  hostFilter: null,
  operation: ANY,
  permissionType: ANY,
}

/**
 * Returns the source's ACLs that apply to a topic or group of the link, and all ACLs of transactional ids. Cluster ACLs are left out.
 * Throws ApiError.
 */
export async function sourceAcls(context: AdminContext, name: string): Promise<AclBinding[]> {
  const link = linkNamed(context.journal.state, name)
  const topics = topicsOfLink(context.journal.state, name).map(topic => topic.name)
  const isGroup = matcherOf(link.groups)
  return await withSource(context, link, async source => {
    // The metadata request checks that the source is still the cluster that the link was created for.
    await source.metadata([])
    const { errorCode, resources } = await source.ask(DescribeAcls, [1, 3], everyAcl)
    if (errorCode === KafkaError.SECURITY_DISABLED) return []
    if (errorCode !== KafkaError.NONE) throw new SourceError(refusalText(errorCode, 'DESCRIBE', 'the cluster'))
    return resources.flatMap(({ resourceType: typeCode, resourceName, patternType: patternCode, acls }) => {
      const [resourceType, patternType] = [nameOf(resourceTypes, typeCode), nameOf(patternTypes, patternCode)]
      if (resourceType === null || patternType === null) return []
      const isName = patternType === 'LITERAL' && resourceName !== wildcard
      const fits = (topic: string): boolean =>
        patternType === 'PREFIXED' ? topic.startsWith(resourceName) : !isName || topic === resourceName
      const isNeeded =
        resourceType === 'TOPIC'
          ? topics.some(fits)
          : resourceType === 'GROUP'
            ? !isName || isGroup(resourceName)
            : resourceType === 'TRANSACTIONAL_ID'
      return (isNeeded ? acls : []).map(({ principal, host, operation: operationCode, permissionType }) => {
        const [operation, permission] = [nameOf(operations, operationCode), nameOf(permissions, permissionType)]
        // Fail instead of skipping the ACL: leaving out a denial would allow too much.
        if (operation === null || permission === null)
          throw new SourceError(`an ACL of ${resourceName} has the unknown operation ${operationCode}`)
        return { principal, permission, operation, resourceType, resourceName, patternType, host }
      })
    })
  })
}
