/** Checks that the store issues credentials for single tables, and that ACLs decide who gets them. */
import { StoreError } from '../../storage/objects/object-store.ts'
import type { Config } from '../config/settings.ts'
import type { CredentialVendor } from '../http/credentials/credential-vendor.ts'
import { ok, sentence } from './finding.ts'
import type { Finding } from './finding.ts'

const subject = 'table credentials'
/** Allows for the difference between the clocks of the broker and the store. */
const TOLERANCE_MS = 300_000

const withoutAcls: Finding = {
  id: 'credentials.acls',
  severity: 'warning',
  subject,
  message: 'No authorizer is configured, so any client that can read records on the HTTP port can get credentials for any table.',
  advice: 'Set authorizer.class.name, or authorization.enabled in the Helm chart.',
}

type Vendor = Pick<CredentialVendor, 'isEnabled' | 'verify' | 'readsObjects'>

export async function checkTableCredentials(vendor: Vendor, config: Config): Promise<Finding[]> {
  if (!vendor.isEnabled) return []
  const trial = await vendor.verify().then(lifetimeMs => findingOfLifetime(lifetimeMs, config), findingOfFailure)
  const reads = trial.severity === 'error' ? [] : await checkReads(vendor)
  return [trial, ...reads, ...(config['authorizer.class.name'] === '' ? [withoutAcls] : [])]
}

/** Only informs, because a role that is limited to some tables cannot read the trial's object either. */
async function checkReads(vendor: Vendor): Promise<Finding[]> {
  const finding = { id: 'credentials.read', severity: 'info', subject } as const
  try {
    if (await vendor.readsObjects()) return []
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return [
      { ...finding, message: sentence(`Could not test whether the issued credentials can read files: ${error.message}`), advice: null },
    ]
  }
  const advice =
    'Unless their role is intentionally limited to some tables, grant it s3:GetObject, and also kms:Decrypt if the bucket uses a KMS key.'
  return [{ ...finding, message: 'The issued credentials can list a test folder under topics/, but cannot read its files.', advice }]
}

function findingOfLifetime(lifetimeMs: number, config: Config): Finding {
  const minutes = Math.round(lifetimeMs / 60_000)
  const fine = ok(
    'credentials.store',
    subject,
    `The store issues credentials that are limited to one table and valid for ${minutes} minutes.`,
  )
  if (Math.abs(lifetimeMs - config['table.credentials.lifetime.ms']) <= TOLERANCE_MS) return fine
  const advice = 'This lifetime differs from table.credentials.lifetime.ms. On MinIO, MINIO_STS_DURATION overrides it.'
  return { ...fine, severity: 'warning', advice }
}

function findingOfFailure(error: unknown): Finding {
  if (!(error instanceof StoreError)) throw error
  const message = sentence(`Table credentials cannot be issued to clients: ${error.message}`)
  return { id: 'credentials.store', severity: 'error', subject, message, advice: adviceOn(error) }
}

function adviceOn({ kind, retriable, message }: StoreError): string {
  if (retriable) return 'Check that the brokers can reach the Security Token Service (STS). AWS_ENDPOINT_URL_STS sets its endpoint.'
  if (message.includes('DurationSeconds'))
    return 'Lower table.credentials.lifetime.ms. AWS allows at most one hour if the brokers themselves use an assumed role (role chaining), as with a pod identity.'
  if (kind === 'denied')
    return (
      'On MinIO, configure the brokers with the name and password of a regular user (mc admin user add): access keys of service accounts and temporary keys ' +
      'cannot call AssumeRole. On AWS, table.credentials.role must trust the identity of the brokers, and must be allowed to read the tables.'
    )
  return 'The store must support AssumeRole with session policies. Check table.credentials.role and AWS_ENDPOINT_URL_STS, or set table.credentials.enable=false.'
}
