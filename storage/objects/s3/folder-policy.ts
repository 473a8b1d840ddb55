/** The session policy that limits temporary credentials to reading one folder of a bucket. */
import { StoreError } from '../object-store.ts'

/** The bucket may have a default key that no setting names, so the role decides which keys. MinIO refuses a policy with this action. */
const decryption = { Effect: 'Allow', Action: 'kms:Decrypt', Resource: '*', Condition: { StringLike: { 'kms:ViaService': 's3.*' } } }
/** Unless it is denied, older releases of MinIO let a session create keys with all rights of its user (CVE-2025-62506). */
const noAdministration = { Effect: 'Deny', Action: 'admin:*' }
/**
 * Old versions of objects have erased records. AWS has an action of its own for reading them, but MinIO's s3:GetObject includes it. MinIO
 * gives this key an empty value in a request without a version, so the operator Null would refuse every request.
 */
const currentOnly = { StringNotLike: { 's3:versionid': '?*' } }

/**
 * `folder` is a whole key without a slash at its end. `awsPartition` is the second part of an ARN at AWS, such as `aws-cn`, and null for
 * other servers. Ceph refuses what MinIO needs, and treats versions as AWS does. Throws StoreError `invalid`.
 */
export function folderPolicy(bucket: string, folder: string, awsPartition: string | null, isCeph = false): string {
  if (/[*?$]/.test(folder)) throw new StoreError('invalid', `a policy would read a wildcard or a variable in ${folder}`)
  const arn = `arn:${awsPartition ?? 'aws'}:s3:::${bucket}`
  // The slash excludes the folders whose names only begin alike.
  const inside = `${folder}/*`
  const mayBeMinio = awsPartition === null && !isCeph
  return JSON.stringify({
    Version: '2012-10-17',
    Statement: [
      { Effect: 'Allow', Action: 's3:GetObject', Resource: `${arn}/${inside}`, ...(mayBeMinio && { Condition: currentOnly }) },
      // Delta readers list the log.
      { Effect: 'Allow', Action: 's3:ListBucket', Resource: arn, Condition: { StringLike: { 's3:prefix': inside } } },
      ...(mayBeMinio ? [noAdministration] : []),
      ...(awsPartition === null ? [] : [decryption]),
    ],
  })
}
