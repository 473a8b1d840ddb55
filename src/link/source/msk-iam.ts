/** The SASL mechanism AWS_MSK_IAM of Amazon MSK: one message with the fields of a presigned URL (Signature Version 4). */
import type { S3Credentials as AwsKeys } from '../../../storage/objects/s3/credentials.ts'
import { ISSUE_MS } from './issued-credentials.ts'
import type { Issuer } from './issued-credentials.ts'
import { jaasOptions } from './properties-file.ts'
import type { Environment, Property } from './properties-file.ts'
import { SourceError } from './source-error.ts'
import { regionIn } from '../../../storage/objects/s3/region.ts'

export interface IamClient {
  /** Throws SourceError. */
  regionOf(host: string): string
  issuerIn(region: string): Issuer<AwsKeys>
}

/** The keys are the broker's own, or those of `awsProfileName`. Throws if the properties name a role. */
export function iamClientOf(property: Property, environment: Environment): IamClient {
  const options = jaasOptions(property)
  if (options.has('awsRoleArn')) throw new Error('awsRoleArn is not supported: name a profile that has role_arn with awsProfileName')
  const profile = options.get('awsProfileName')
  return {
    regionOf(host) {
      const named = /\.kafka(?:-serverless)?\.([a-z\d-]+)\.amazonaws\.com(?:\.cn)?$/.exec(host)?.[1]
      const region = named ?? regionIn(environment)
      if (!region) throw new SourceError(`the name ${host} does not tell its region: give the brokers the variable AWS_REGION`)
      return region
    },
    issuerIn: region => ({
      key: JSON.stringify([region, profile]),
      async issue() {
        const { defaultChain, trustedAuthorities } = await import('../../../storage/objects/s3/credentials.ts')
        return await defaultChain(region, ISSUE_MS, environment, trustedAuthorities(environment), profile)().catch((error: Error) => {
          throw new Error(`the broker has no credentials for AWS: ${(error.cause instanceof Error ? error.cause : error).message}`)
        })
      },
    }),
  }
}

/** `host` is the name of the broker, without its port. */
export async function iamMessage(host: string, region: string, keys: AwsKeys, nowMs: number): Promise<string> {
  const { signatureOf } = await import('../../../storage/objects/s3/signer.ts')
  const { query = {} } = await signatureOf('kafka-cluster', region, keys).presign(
    { method: 'GET', protocol: 'kafka:', hostname: host, path: '/', headers: { host }, query: { Action: 'kafka-cluster:Connect' } },
    { signingDate: new Date(nowMs), expiresIn: 900 },
  )
  const fields = Object.entries(query).map(([name, value]) => [name.toLowerCase(), value] as const)
  return JSON.stringify({ version: '2020_10_22', host, 'user-agent': 'bayou', ...Object.fromEntries(fields) })
}
