/**
 * Preloaded into a broker, this makes its directory store cost almost no CPU: of large lane segments and data files it keeps only the size,
 * as sparse files. All other objects are stored as usual, so brokers can share the directory. A broker that reads a dropped body exits.
 */
import { statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { DirectoryStore } from '../storage/objects/directory-store.ts'

const bulkKey = /^lanes\/\d+\/\d+\/\d+$|^topics\/[^/]+\/data\//
const keptBytesMax = 64 * 1024

const store = DirectoryStore.prototype
Object.assign(store, {
  put: dropping(Reflect.get(store, 'put')),
  putIfAbsent: dropping(Reflect.get(store, 'putIfAbsent')),
  get: guarded(Reflect.get(store, 'get')),
  getRange: guarded(Reflect.get(store, 'getRange')),
})

function dropping<T>(write: (key: string, body: readonly Uint8Array[]) => Promise<T>): typeof write {
  return async function (this: DirectoryStore, key, body) {
    const bytes = body.reduce((sum, chunk) => sum + chunk.byteLength, 0)
    if (bytes <= keptBytesMax || !bulkKey.test(key)) return await write.call(this, key, body)
    const outcome = await write.call(this, key, [])
    truncateSync(pathOf(this, key), bytes)
    return outcome
  }
}

function guarded<Range extends unknown[], T>(read: (key: string, ...range: Range) => T): typeof read {
  return function (this: DirectoryStore, key, ...range) {
    if (bulkKey.test(key) && statSync(pathOf(this, key), { throwIfNoEntry: false })?.blocks === 0) {
      console.error(`${key} was read, but the sparse store has only its size`)
      process.exit(1)
    }
    return read.call(this, key, ...range)
  }
}

function pathOf({ description }: DirectoryStore, key: string): string {
  return join(description.slice('directory '.length), key)
}
