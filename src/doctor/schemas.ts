/** Checks that the log of the schema registry can be read. A repair replaces the lost entries that prevent this. */
import { listAll } from '../../storage/backup/objects.ts'
import { encodeChecked } from '../../storage/json/checked-json.ts'
import type { Env } from '../../storage/env.ts'
import { PutIfAbsentLog } from '../../storage/log/put-if-absent-log.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { schemaLogKey, schemaLogPrefix } from '../../storage/paths.ts'
import { decodeEntry, formatVersion } from '../../storage/schemas/entries.ts'
import type { Entry } from '../../storage/schemas/entries.ts'
import { Refusal } from '../../storage/schemas/refusal.ts'
import { SchemaLog } from '../../storage/schemas/schema-log.ts'
import { readSnapshot } from '../../storage/schemas/snapshots.ts'
import { sentence } from './finding.ts'
import type { Finding } from './finding.ts'

const about = { id: 'store.schemas', subject: 'store' }

/** Throws StoreError. */
export async function checkSchemas(store: ObjectStore, env: Env, withRepair: boolean): Promise<Finding[]> {
  const log = new SchemaLog(store, env, { isReadOnly: true, warn: () => undefined })
  try {
    await log.current()
    return []
  } catch (error) {
    if (!(error instanceof StoreError || error instanceof Refusal)) throw error
    const isLoss = error instanceof StoreError && error.kind === 'invalid'
    if (isLoss && withRepair) return await giveUpEntries(store, env)
    const message = sentence(`The schema registry cannot be read: ${error.message}`)
    const advice = isLoss
      ? 'Restore the object from a backup or an older object version. Otherwise run with --verify --repair to discard the registry change that it recorded.'
      : 'See docs/DISASTER-RECOVERY.md.'
    return [{ ...about, severity: 'error', message, advice }]
  } finally {
    log.close()
  }
}

/** Replaces each lost entry with one that retires the next schema id, because the lost entry may have assigned that id. */
async function giveUpEntries(store: ObjectStore, env: Env): Promise<Finding[]> {
  const log = new PutIfAbsentLog(store, env, { keyOf: schemaLogKey, decode: (value, version) => decodeEntry(value, schemaLogKey(version)) })
  const read = (version: number): Promise<Entry | null | 'damaged'> =>
    log.read(version).catch((error: unknown) => {
      if (error instanceof StoreError && error.kind === 'invalid') return 'damaged'
      throw error
    })
  const state = await readSnapshot(store, env.clock, async version => {
    const entry = await read(version)
    return entry === 'damaged' ? undefined : entry?.commitId
  })
  const last = (await listAll(store, schemaLogPrefix)).findLast(({ key }) => /\/\d{20}\.json$/.test(key))?.key ?? ''
  const findings: Finding[] = []
  for (let version = state.version + 1; schemaLogKey(version) <= last; version++) {
    const [key, found, id] = [schemaLogKey(version), await read(version), state.freeId()]
    if (found !== null && found !== 'damaged') {
      state.apply(found.change)
      continue
    }
    const entry: Entry = { v: formatVersion, commitId: env.uuid(), change: { kind: 'retired', id, hash: '' } }
    await store.put(key, [encodeChecked(entry)])
    state.apply(entry.change)
    const message = `${key} ${found === null ? 'was missing' : 'was damaged'}, so the registry change that it recorded was discarded. If that change registered a new schema (other than by import), the schema had id ${id}, which will not be reused.`
    findings.push({ ...about, severity: 'warning', message, advice: 'Register the schema again with this id, in IMPORT mode.' })
  }
  return findings
}
