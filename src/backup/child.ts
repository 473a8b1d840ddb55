/** The child process that runs one scheduled backup. It exits if its broker does. */
import { isBucketAddress } from '../../storage/objects/bucket/address.ts'
import { metered } from '../../storage/objects/metered-store.ts'
import type { StoreObservation } from '../../storage/objects/metered-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { messageOf } from '../../storage/tasks/message-of.ts'
import { realEnv } from '../runtime/real-env.ts'
import { backUp } from './backups.ts'
import type { Places } from './backups.ts'
import { giveWay } from './priority.ts'

export interface BackupJob {
  readonly places: Places
  readonly store: string
  readonly keepMs: number | null
}

export type BackupReply =
  | {
      readonly id: string
      readonly bytes: number
      readonly copiedBytes: number
      readonly warnings: readonly string[]
      /** The one of `warnings` that names lost files, or null. */
      readonly lossWarning: string | null
      /** The attached tables, which a backup does not copy. */
      readonly tablesLeftOut: readonly string[] | undefined
    }
  | { readonly error: string }

/** Reports the store requests since the previous message, for the broker's cost metrics. The final message also has the reply. */
export interface BackupMessage {
  readonly requests: readonly StoreObservation[]
  readonly reply?: BackupReply
}

const REQUESTS_PER_MESSAGE = 200

process.on('disconnect', () => process.exit(1))
giveWay()
const { places, store, keepMs } = JSON.parse(process.argv[2]!) as BackupJob
const warnings: string[] = []
const requests: StoreObservation[] = []
const observe = (request: StoreObservation): void => {
  if (requests.push(request) === REQUESTS_PER_MESSAGE) process.send!({ requests: requests.splice(0) } satisfies BackupMessage)
}
// If the cluster's store is a bucket, requests to a directory are not counted: they would be billed at the bucket's prices.
const counted = (one: ObjectStore): ObjectStore =>
  isBucketAddress(one.url) || !isBucketAddress(store) ? metered(one, realEnv.clock, observe, 'backups') : one
const reply = await backUp({ ...places, metered: counted }, store, {
  keepMs,
  isFull: false,
  onProgress: () => {},
  warn: text => void warnings.push(text),
}).then(
  ({ backup: { id, bytes, copiedBytes, warnings: ofCut, lossWarning = null, attachedTables } }): BackupReply => ({
    id,
    bytes,
    copiedBytes,
    warnings: [...ofCut, ...warnings],
    lossWarning,
    tablesLeftOut: attachedTables?.map(({ table }) => table),
  }),
  (error: unknown): BackupReply => ({ error: messageOf(error) }),
)
process.send!({ requests, reply } satisfies BackupMessage, () => process.exit(0))
