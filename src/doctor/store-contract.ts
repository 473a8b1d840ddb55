/**
 * Runs the checks of `contract.ts` on a store that may be in use. They work in a folder of their own in `probe/`, which is emptied
 * afterwards.
 */
import { AssertionError } from 'node:assert'
import { mergedBytesMax } from '../../storage/delta/file-weight.ts'
import type { Env } from '../../storage/env.ts'
import { partBytes } from '../../storage/limits.ts'
import { listPages } from '../../storage/objects/list-pages.ts'
import { multipart } from '../../storage/objects/multipart.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { StoreError, isTooLarge } from '../../storage/objects/object-store.ts'
import { allEnded } from '../../storage/tasks/all-ended.ts'
import { contract, exactOrder } from './contract.ts'
import { ok, orFine, sentence } from './finding.ts'
import type { Finding } from './finding.ts'
import { SIZE_ADVICE } from './store.ts'

const REASON_LENGTH_MAX = 300
const MIB = 1024 * 1024
const UPLOAD_ADVICE = 'Without multipart uploads, file merges produce smaller files. On S3, grant s3:AbortMultipartUpload.'

/** Throws StoreError if the objects cannot be deleted. */
export async function checkContract(whole: ObjectStore, env: Env, onProgress: (text: string) => void): Promise<Finding[]> {
  const [id, subject] = ['store.contract', 'store']
  const store = below(whole, `probe/${env.uuid()}/`)
  const findings: Finding[] = []
  for (const [what, check] of Object.entries({ ...contract, ...exactOrder })) {
    onProgress(`Checking that the store ${what}`)
    try {
      await check({ store, other: store, clock: env.clock })
    } catch (error) {
      if (!(error instanceof AssertionError || error instanceof StoreError)) throw error
      const failed = `The store failed the check that it ${what}`
      const reason = error.message.replaceAll(/\s+/g, ' ').slice(0, REASON_LENGTH_MAX)
      findings.push(
        what in exactOrder
          ? { id, severity: 'info', subject, message: `${failed}. Bayou does not rely on this behavior.`, advice: null }
          : {
              id,
              severity: 'error',
              subject,
              message: sentence(`${failed}: ${reason}`),
              advice: 'See docs/STORES.md for compatible object stores.',
            },
      )
    }
  }
  onProgress(`Checking that the store accepts an object of ${mergedBytesMax / MIB} MiB`)
  const refusal = await refusalOfLargest(store)
  if (refusal !== null) findings.push({ id, severity: 'error', subject, message: sentence(refusal), advice: SIZE_ADVICE })
  onProgress('Checking that the store accepts a multipart upload')
  const failure = await failureOfUpload(store)
  const keys: string[] = []
  for await (const page of listPages(store, '')) keys.push(...page.map(({ key }) => key))
  await store.delete(keys)
  const upload: Finding[] =
    failure === null ? [] : [{ id, severity: 'warning', subject, message: sentence(failure), advice: UPLOAD_ADVICE }]
  return [...orFine(findings, ok(id, subject, `The store passes all ${Object.keys(contract).length} compatibility checks.`)), ...upload]
}

/** Completes one upload in parts and aborts another, as merges do. Returns null if both work. */
async function failureOfUpload(store: ObjectStore): Promise<string | null> {
  const key = 'parts'
  const parts = [new Uint8Array(partBytes), Uint8Array.of(1)]
  const begin = (): Promise<string> => multipart(store, key, { kind: 'begin' })
  try {
    // This comes first, so that no parts are written which could not be removed.
    await multipart(store, key, { kind: 'abort', id: await begin() })
    const id = await begin()
    try {
      const tags = await allEnded(parts.map((part, index) => multipart(store, key, { kind: 'part', id, index, body: [part] })))
      await multipart(store, key, { kind: 'complete', id, tags })
    } catch (error) {
      await multipart(store, key, { kind: 'abort', id })
      throw error
    }
    const seam = await store.getRange(key, partBytes - 1, partBytes + 2)
    return seam?.join() === '0,1' ? null : 'A multipart upload produced an object that does not match its parts'
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return `A multipart upload failed: ${error.message}`
  }
}

/**
 * Writes an object as large as a merged data file. Returns null if the store accepts it; otherwise the reason, with a size that it does
 * accept.
 */
async function refusalOfLargest(store: ObjectStore): Promise<string | null> {
  const piece = new Uint8Array(MIB)
  let refusal: string | null = null
  for (let mib = mergedBytesMax / MIB; mib >= 1; mib /= 2) {
    try {
      await store.put(
        'largest',
        Array.from({ length: mib }, () => piece),
      )
      return refusal && `${refusal}. It accepts ${mib} MiB`
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      refusal = `Data files can be up to ${mergedBytesMax / MIB} MiB, but the store did not accept an object of ${mib} MiB: ${error.message}`
      if (!isTooLarge(error)) break
    }
  }
  return refusal
}

function below(store: ObjectStore, folder: string): ObjectStore {
  return {
    description: store.description,
    url: `${store.url}/${folder.replace(/\/$/, '')}`,
    endpoint: store.endpoint,
    get: (key, bytesMax) => store.get(folder + key, bytesMax),
    getRange: (key, start, endExclusive) => store.getRange(folder + key, start, endExclusive),
    head: key => store.head(folder + key).then(meta => meta && { ...meta, key: meta.key.slice(folder.length) }),
    putIfAbsent: (key, body) => store.putIfAbsent(folder + key, body),
    put: (key, body) => store.put(folder + key, body),
    multipart: (key, step) => multipart(store, folder + key, step),
    async list(prefix, options = {}) {
      const found = await store.list(folder + prefix, { ...options, ...(options.after !== undefined && { after: folder + options.after }) })
      return found.map(meta => ({ ...meta, key: meta.key.slice(folder.length) }))
    },
    delete: keys => store.delete(keys.map(key => folder + key)),
    close: () => store.close(),
  }
}
