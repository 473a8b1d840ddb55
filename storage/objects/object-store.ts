/**
 * The port through which all durable bytes are written and read.
 *
 * An object is immutable once created by `putIfAbsent`; `put` overwrites and is for data files with unique names and for
 * hints whose loss never matters. `putIfAbsent` never guesses and never retries: a lost reply is `unknown`, and only
 * `storage/log/create-once.ts` turns `unknown` and `exists` into an answer.
 *
 * Keys are `/`-separated, relative to the root that the store was opened with, and listed in the order of their UTF-8 bytes.
 */
import type { DeletionRules } from './deletion-rules.ts'
export interface ObjectStore {
  /** For logs and error messages, without secrets: `s3://bucket/prefix at http://…`, `directory /data`. */
  readonly description: string
  /** The root as other programs name it, without a slash at its end: `s3://bucket/prefix`, `/data`. */
  readonly url: string
  /** The URL of the server; null if there is none. */
  readonly endpoint: string | null
  /**
   * Returns the whole object, or null if there is none. It is cut off after `bytesMax`, which callers pass for objects that other programs
   * write.
   */
  get(key: string, bytesMax?: number): Promise<Uint8Array | null>
  /** Bytes [start, endExclusive), fewer if the object ends earlier; null if there is no object. */
  getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null>
  /** Size and age of one object, or null. */
  head(key: string): Promise<ObjectMeta | null>
  /**
   * Creates the object, durably, if the key is free. `body` is written as the concatenation of its chunks. A bucket does not use `body`
   * after `signal` has aborted; the outcome may then be `unknown`.
   */
  putIfAbsent(key: string, body: readonly Uint8Array[], signal?: AbortSignal): Promise<PutOutcome>
  /** Creates or replaces the object, durably. */
  put(key: string, body: readonly Uint8Array[]): Promise<void>
  /**
   * One request of an upload in parts. Returns the id of the upload for `begin`, the tag of the part for `part`, and otherwise nothing of
   * use. The object appears with `complete`. To abort an upload that has ended is no error, and leaves its object.
   */
  multipart?(key: string, step: MultipartStep): Promise<string>
  /**
   * Objects whose key starts with `prefix` and sorts after `after`, in key order, at most `limit` (default 1000). Each can be read and
   * deleted: folders, and other names that are no keys, are left out.
   */
  list(prefix: string, options?: ListOptions): Promise<readonly ObjectMeta[]>
  /** Deletes objects; absent keys are no error. */
  delete(keys: readonly string[]): Promise<void>
  /** What the buckets of the store keep of deleted objects in `folders`. Absent or empty if it has none. Never rejects with a StoreError. */
  deletionRules?(folders: readonly string[]): Promise<readonly DeletionRules[]>
  close(): Promise<void>
}

export type MultipartStep =
  | { readonly kind: 'begin' }
  /** `index` counts from 0. All parts but the last have `partBytes` (`limits.ts`). */
  | { readonly kind: 'part'; readonly id: string; readonly index: number; readonly body: readonly Uint8Array[] }
  | { readonly kind: 'complete'; readonly id: string; readonly tags: readonly string[] }
  | { readonly kind: 'abort'; readonly id: string }

/** The operations of a store, as metrics and simulated faults name them. */
export type StoreOperation = 'get' | 'getRange' | 'head' | 'putIfAbsent' | 'put' | 'list' | 'delete'

export interface ListOptions {
  readonly after?: string
  readonly limit?: number
  /** A store that has to read more than `limit` objects in order to sort them may return these, too. */
  readonly takesMore?: boolean
  /**
   * Returns a key up to which everything was deleted. Only a store that has to pass deleted keys calls it, and only without `after`. It
   * then begins after that key.
   */
  readonly deletedUpTo?: (() => Promise<string | undefined>) | undefined
}

export interface ObjectMeta {
  readonly key: string
  readonly bytes: number
  /** Wall clock of the store; `head` and `list` may differ by a fraction of a second. */
  readonly modifiedMs: number
}

export type PutOutcome =
  | { readonly kind: 'created' }
  /** The key is taken. Only reading the object tells whether an earlier try of this write created it. */
  | { readonly kind: 'exists' }
  /** The store may or may not have created it, now or later: the reply was lost, late, or ambiguous. */
  | { readonly kind: 'unknown'; readonly cause: unknown }

/** A failure of the store, as opposed to an outcome. Adapters throw no other errors. */
export class StoreError extends Error {
  readonly kind: StoreErrorKind
  readonly retriable: boolean
  constructor(kind: StoreErrorKind, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.name = 'StoreError'
    this.kind = kind
    this.retriable = kind === 'unavailable' || kind === 'timeout' || kind === 'throttled' || kind === 'full'
  }
}

/** A later release has written something that this one cannot read. */
export class NewerFormatError extends StoreError {
  constructor(problem: string) {
    super('unsupported', `${problem}: use a newer release`)
  }
}

/** Whether the store, or a proxy in front of it, refused an object because of its size. */
export function isTooLarge(error: unknown): error is StoreError {
  return error instanceof StoreError && error.kind === 'too-large'
}

/** Whether the store refused a write because its disks or its quota are used up. */
export function isFull(error: unknown): error is StoreError {
  return error instanceof StoreError && error.kind === 'full'
}

export type StoreErrorKind =
  | 'unavailable'
  | 'timeout'
  | 'throttled'
  | 'full'
  | 'denied'
  | 'missing-bucket'
  | 'too-large'
  | 'invalid'
  | 'unsupported'

/** Appended to all error messages of the kind `full`. MinIO's own message advises deleting objects, which would lose records. */
export const fullHint = ' (add space, raise the quota, purge topics or delete other data, but none of the store by hand; writes then go on)'
