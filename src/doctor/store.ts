/** Checks the permissions and the latency of a store with a few small objects below `probe/`, which it deletes again. */
import type { Env } from '../../storage/env.ts'
import { schemeOf } from '../../storage/objects/bucket/address.ts'
import type { BucketScheme } from '../../storage/objects/bucket/address.ts'
import { lacksFolderSync } from '../../storage/objects/durable-folders.ts'
import { NewerFormatError, StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import { FULL_STORE_ADVICE } from '../metadata/change.ts'
import { ok, sentence } from './finding.ts'
import type { Finding } from './finding.ts'
import { endpointRemedy, storeAdvice } from './store-advice.ts'

const ROUNDS = 3
const TIMEOUT_MS = 10_000
/** Several times what S3 Standard takes within its region. */
const SLOW_WRITE_MS = 200
const PAUSE_MS = 3000
const body = [new Uint8Array(1024)]

type StoreCheckStep = 'write' | 'read' | 'list' | 'delete'

/** A moment of load slows a few writes too, so a slow store is measured again after a pause. */
export async function checkStore(store: ObjectStore, env: Env): Promise<Finding[]> {
  const findings = await checkOnce(store, env)
  if (!findings.some(({ id, severity }) => id === 'store.latency' && severity === 'warning')) return findings
  await env.clock.sleep(PAUSE_MS)
  return await checkOnce(store, env)
}

async function checkOnce(store: ObjectStore, env: Env): Promise<Finding[]> {
  const findings = await withTimeout(env.clock, TIMEOUT_MS, tryRequests(store, env))
  return findings ?? [storeFailure(new StoreError('timeout', `no response within ${TIMEOUT_MS / 1000} s`), store.description)]
}

async function tryRequests(store: ObjectStore, env: Env): Promise<Finding[]> {
  const { clock } = env
  const prefix = `probe/${env.uuid()}/`
  const keys = Array.from({ length: ROUNDS }, (_, round) => prefix + round)
  const failures: Finding[] = []
  /** Returns the median time. A failure ends the step, and the other steps are still tried. */
  const timed = async (step: StoreCheckStep, requests: readonly (() => Promise<unknown>)[]): Promise<number> => {
    const times = []
    try {
      for (const request of requests) {
        const startedMs = clock.monotonic()
        await request()
        times.push(clock.monotonic() - startedMs)
      }
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      failures.push(storeFailure(error, store.description, step))
    }
    return times.toSorted((a, b) => a - b)[times.length >> 1] ?? 0
  }
  const writeMs = await timed(
    'write',
    keys.map(key => () => store.put(key, body)),
  )
  const readMs = await timed(
    'read',
    keys.map(key => () => store.get(key)),
  )
  await timed('list', [() => store.list(prefix)])
  await timed('delete', [() => store.delete(keys)])
  if (failures.length > 0) return failures
  return [
    ok('store.access', 'store', `${store.description} allows writing, reading, listing and deleting.`),
    latency(writeMs, readMs),
    ...(await checkFolderSync(store)),
  ]
}

export async function checkFolderSync({ url }: Pick<ObjectStore, 'url'>): Promise<Finding[]> {
  if (!(await lacksFolderSync(url))) return []
  const message = `The file system of ${url} cannot sync folders, so a power failure can lose the newest acknowledged records.`
  const advice = 'Except for trials, use a bucket, or a local disk under Linux or macOS.'
  return [{ id: 'store.sync', severity: 'warning', subject: 'store', message, advice }]
}

function latency(writeMs: number, readMs: number): Finding {
  const message = `A write takes ${writeMs.toFixed(1)} ms and a read ${readMs.toFixed(1)} ms. Each produce acknowledgement waits for one write.`
  if (writeMs < SLOW_WRITE_MS) return ok('store.latency', 'store', message)
  const advice =
    'Run the brokers in the same region as the bucket, or use a faster store. Larger producer batches help to maintain throughput.'
  return { id: 'store.latency', severity: 'warning', subject: 'store', message, advice }
}

/** `address`: the URL or the description of the store. */
export function storeFailure(error: StoreError, address: string, step?: StoreCheckStep): Finding {
  const message = step === undefined ? sentence(error.message) : sentence(`A ${step} request failed: ${error.message}`)
  const id = error.kind === 'unsupported' ? 'store.guarantees' : 'store.access'
  return { id, severity: 'error', subject: 'store', message, advice: remedy(error, schemeOf(address), step) }
}

export const SIZE_ADVICE =
  'Raise or remove the request body size limit of the proxy in front of the store, such as client_max_body_size in nginx.'

function remedy(error: StoreError, scheme: BucketScheme | null, step: StoreCheckStep | undefined): string {
  const exact = scheme === null ? null : endpointRemedy(error, scheme)
  if (exact !== null) return `${exact}.`
  switch (error.kind) {
    case 'denied': {
      if (scheme === null) return 'Check the owner and the permissions of the directory.'
      const { credentials, permissions } = storeAdvice[scheme]
      const needed = step === undefined ? [...new Set(Object.values(permissions))].join(', ') : permissions[step]
      return `Check ${credentials}, and grant them ${needed}.`
    }
    case 'full':
      return FULL_STORE_ADVICE
    case 'too-large':
      return SIZE_ADVICE
    case 'missing-bucket':
      return 'Create the bucket, or correct its name.'
    case 'invalid':
      return 'The store must be s3://bucket/prefix, gs://bucket/prefix, az://container/prefix or the path of an existing directory.'
    case 'unsupported':
      return error instanceof NewerFormatError
        ? 'Run the release that last wrote to the store, or a later one (see docs/UPGRADING.md).'
        : 'Use a store that supports conditional writes and consistent listings.'
    case 'throttled':
      return 'Raise lane.interval.ms, or use the low-cost profile, to send fewer requests.'
    case 'unavailable':
    case 'timeout':
      return scheme === null ? 'Check the disk.' : `Check that the store is running, and that ${storeAdvice[scheme].address}.`
  }
}
