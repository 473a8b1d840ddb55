// CreateAcls (30), v0–3. Adds ACLs, which are durable and in force when the response is sent. An invalid one does not stop the others.
import { KafkaError } from '../../protocol/errors.ts'
import { CreateAcls } from '../../protocol/messages/30-create-acls.ts'
import type { CreateAclsRequest, CreateAclsResponse } from '../../protocol/messages/30-create-acls.ts'
import { errorText } from '../../protocol/error-text.ts'
import { CHANGES_PER_REQUEST_MAX, EXCESSIVE_BATCH } from '../metadata/metadata-limits.ts'
import { warnOfIdleAcls } from '../security/acl-warnings.ts'
import { NO_AUTHORIZER } from './29-describe-acls.ts'
import { aclOf, logAcls } from './access/acl-codes.ts'
import type { ApiHandler } from './common/services.ts'

export const createAcls: ApiHandler<CreateAclsRequest, CreateAclsResponse> = {
  api: CreateAcls,
  versions: [0, 3],

  async handle({ creations }, broker, context) {
    const all = (errorCode: number, errorMessage: string) => ({ results: creations.map(() => ({ errorCode, errorMessage })) })
    if (broker.authorizer === null) return all(KafkaError.SECURITY_DISABLED, NO_AUTHORIZER)
    if (creations.length > CHANGES_PER_REQUEST_MAX) return all(KafkaError.POLICY_VIOLATION, EXCESSIVE_BATCH)
    const acls = creations.map(aclOf)
    const valid = acls.filter(acl => typeof acl !== 'string')
    const problem = await broker.acls.create(valid)
    if (problem === null) {
      logAcls('ACLs created', valid, broker, context)
      warnOfIdleAcls(new Map(valid.map(acl => [acl, [acl]])), broker.log)
    }
    return {
      results: acls.map(acl => {
        if (typeof acl === 'string') return { errorCode: KafkaError.INVALID_REQUEST, errorMessage: errorText(acl) }
        return problem === null ? { errorMessage: null } : { errorCode: problem.code, errorMessage: problem.message }
      }),
    }
  },

  onError: ({ creations }, errorCode) => ({ results: creations.map(() => ({ errorCode, errorMessage: null })) }),
}
