/** Compares each value of each JSON message of a scene with the columns, at every version of the table. */
import assert from 'node:assert/strict'
import { readCommit } from '../../storage/delta/load.ts'
import { lacksValues, marksOfAdd, typingOf } from '../../storage/delta/typing.ts'
import { valueFieldsOf } from '../../storage/delta/value-columns.ts'
import { decimalText, unscaledAt } from '../../storage/values/decimals.ts'
import { firstEntry, listStep } from '../../storage/values/repeats.ts'
import { ownerOf } from '../../storage/values/value-fields.ts'
import type { ValueField } from '../../storage/values/value-fields.ts'
import type { LeafValues } from '../../storage/values/leaf-column.ts'
import { location } from '../storage/delta/support.ts'
import { rowGroupsOf } from '../storage/values/support.ts'
import type { Scene } from './scene.ts'

/** The values that a row has in each leaf, which are not matched yet. */
type Cells = Map<string, readonly unknown[]>

interface Match {
  /** The paths of the values that are in no column. `!` marks those whose field has one. */
  readonly lacking: string[]
  readonly left: Cells
}

export interface Audit {
  readonly values: number
  /** At the last version. */
  readonly lacking: number
  readonly completeVersions: number
}

/** The messages are compact, as from `JSON.stringify`. The job must be done. */
export async function audit(scene: Scene): Promise<Audit> {
  const live = new Map<
    string,
    { readonly bytes: Uint8Array; readonly first: number; readonly lacking: string[]; readonly isMarked: boolean }
  >()
  const messages = scene.sent.map(bytes => JSON.parse(bytes!.toString()) as unknown)
  const lackingIn = (bytes: Uint8Array, first: number, columns: readonly ValueField[]): string[] =>
    rowsOf(bytes).flatMap((cells, row) => {
      const { lacking, left } = match(messages[first + row], columns, [], cells)
      const invented = [...left].filter(([path, values]) => values.length > 0 && !path.endsWith('_nanos'))
      assert.deepEqual(invented, [], `offset ${first + row}: ${JSON.stringify(messages[first + row])}`)
      return lacking
    })
  let { metadata } = scene.snapshot
  let completeVersions = 0
  for (let version = 0; version <= scene.snapshot.version; version++) {
    const commit = (await readCommit(scene.store, location, version))!
    metadata = commit.metadata ?? metadata
    for (const { path } of commit.removes) live.delete(path)
    for (const add of commit.adds) {
      const bytes = (await scene.store.get(`${location}/${add.path}`))!
      const first = JSON.parse(add.stats!).minValues.offset
      const lacking = lackingIn(bytes, first, valueFieldsOf(metadata))
      const marks = marksOfAdd(add, add.path)
      if (marks !== undefined && !lacksValues({ key: add.path, marks })) assert.deepEqual(lacking, [], `not counted at version ${version}`)
      live.set(add.path, { bytes, first, lacking, isMarked: lacksValues({ key: add.path, marks }) })
    }
    const isMarked = commit.metadata === undefined && live.values().some(file => file.isMarked)
    if (typingOf(metadata)?.isComplete !== true || isMarked) continue
    completeVersions++
    for (const { lacking } of live.values()) assert.deepEqual(lacking, [], `version ${version} is not complete`)
  }
  const lacking = [...live.values()].flatMap(({ bytes, first }) => lackingIn(bytes, first, valueFieldsOf(metadata)))
  const missed = lacking.filter(path => path.endsWith('!'))
  assert.deepEqual(missed, [], 'these values have a column, and are not in it')
  assert.equal(scene.progress!.files, 0)
  if (lacking.length === 0) assert.equal(typingOf(metadata)!.isComplete, true)
  return { values: messages.flatMap(message => scalarsOf(message, [])).length, lacking: lacking.length, completeVersions }
}

/** Takes a value out of the cells of a column. Returns null if the column is of another kind. */
function matchOrNull(value: unknown, type: ValueField['type'], path: readonly string[], cells: Cells): Match | null {
  if (value === null) return { lacking: [], left: cells }
  if (typeof type === 'string') {
    const values = cells.get(path.join('.')) ?? []
    const isTime = (type === 'timestamp' || type === 'date') && typeof value === 'string'
    const at = values.indexOf(isTime ? Date.parse(value) : type === 'string' && typeof value !== 'string' ? JSON.stringify(value) : value)
    return at < 0 ? null : { lacking: [], left: new Map(cells).set(path.join('.'), values.toSpliced(at, 1)) }
  }
  if (typeof value !== 'object' || Array.isArray(value) !== (type[0]?.name === listStep)) return null
  if (!Array.isArray(value)) return match(value, type, path, cells)
  const [element] = type[0]!.type as readonly ValueField[]
  const result = { lacking: [] as string[], left: cells }
  for (const item of value) {
    const found = matchOrNull(item, element!.type, [...path, listStep, 'element'], result.left)
    result.lacking.push(...(found?.lacking ?? scalarsOf(item, path)))
    result.left = found?.left ?? result.left
  }
  return result
}

function match(object: unknown, fields: readonly ValueField[], path: readonly string[], cells: Cells): Match {
  const result = { lacking: [] as string[], left: cells }
  const sizeOf = ({ left }: Match): number => left.values().reduce((sum, values) => sum + values.length, 0)
  for (const [field, value] of Object.entries(object as object)) {
    const columns = fields.filter(column => ownerOf(column) === field || ownerOf(column)?.startsWith(`${field}:`))
    const matches = columns.flatMap(({ name, type }) => matchOrNull(value, type, [...path, name], result.left) ?? [])
    const [best] = matches.sort((a, b) => a.lacking.length - b.lacking.length || sizeOf(a) - sizeOf(b))
    const own = typeof value === 'string' && !/^\d{4}-/.test(value) ? ['string'] : Number.isInteger(value) ? ['long'] : []
    const hasColumn = columns.some(({ type }) => own.includes(type as string))
    result.lacking.push(...(best?.lacking ?? scalarsOf(value, [...path, hasColumn ? `${field}!` : field])))
    result.left = best?.left ?? result.left
  }
  return result
}

function scalarsOf(value: unknown, path: readonly string[]): string[] {
  if (typeof value !== 'object') return [path.join('.')]
  return Object.entries(value ?? {}).flatMap(([name, inner]) => scalarsOf(inner, [...path, name]))
}

function rowsOf(file: Uint8Array): Cells[] {
  return rowGroupsOf(file).flatMap(({ rows, leaves }) =>
    Array.from({ length: rows }, (_, row) => {
      const cells: Cells = new Map()
      for (const leaf of leaves) {
        const values: unknown[] = []
        for (let entry = firstEntry(leaf.repeats, row); entry < firstEntry(leaf.repeats, row + 1); entry++)
          if (leaf.levels[entry] === leaf.path.length) values.push(valueAt(leaf, entry))
        if (values.length > 0) cells.set(leaf.path.join('.'), values)
      }
      return cells
    }),
  )
}

/** Times are milliseconds. */
function valueAt(leaf: LeafValues, entry: number): unknown {
  const { type, words, bytes, starts, ends } = leaf
  if (type === 'string') return Buffer.from(bytes.subarray(starts[entry], ends[entry])).toString()
  if (type === 'boolean') return words[entry] !== 0
  if (type === 'date') return words[entry]! * 86_400_000
  if (type.startsWith('decimal')) return Number(decimalText(unscaledAt(leaf, entry), Number(/(\d+)\)/.exec(type)![1])))
  const { buffer } = words.slice(entry * 2, entry * 2 + 2)
  return type === 'double' ? new Float64Array(buffer)[0] : Number(new BigInt64Array(buffer)[0]! / (type === 'timestamp' ? 1000n : 1n))
}
