/**
 * Chooses the files and row groups of a table that one statement reads: all that can match or, if the scan may stop early, more of them in
 * each round until the statement has enough rows.
 */
import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'
import { jsonOrUndefined } from '../../../../storage/json/json-or-undefined.ts'
import { fileColumn, footersMax, isPartitionColumn, messageColumn, rowColumn, statisticsPath } from '../../calls.ts'
import type { MountedTable } from '../../calls.ts'
import { compare, mayMatch, pathsOf, typeAt } from './conditions.ts'
import type { Bounds, BoundsOf, Condition, FieldPath } from './conditions.ts'
import type { Footer, Group, Projection } from './file-layout.ts'
import type { LocalFiles, Part, Supply } from './local-files.ts'
import { boundsInLog, boundsOfPartition } from './log-bounds.ts'
import type { Stop } from './plan.ts'

/** What a statement needs of a table, over all its scans. */
export interface Need {
  readonly paths: readonly FieldPath[]
  readonly condition: Condition
  readonly stop: Stop | null
  /** If given, only these rows count. */
  readonly within?: readonly Part[] | undefined
}

export interface Chosen {
  /** In the order of the table. */
  readonly parts: readonly Part[]
  /** The number of rows in further files, which need not be read because the statement only counts their rows. */
  readonly counted: number
  readonly isAll: boolean
  /** If the scan has an order: the rows that are left out have this sort key or a later one. Null if none of them has a key. */
  readonly frontier: bigint | null
}

/** A file, or one of its row groups. */
interface Candidate {
  readonly file: number
  /** The sort key that comes first in this file or row group. Null if all keys are null, and undefined if it is not known. */
  readonly best: bigint | null | undefined
}

interface OpenFile {
  readonly fileRows: number
  readonly projection: Projection
  /** The row groups that can match, and also the others if row positions are needed. */
  readonly groups: readonly (Candidate & Group & { readonly mayMatch: boolean })[]
}

export class Selection {
  readonly need: Need
  readonly #table: MountedTable
  readonly #local: LocalFiles
  readonly #supply: Supply
  readonly #open = new Map<number, OpenFile>()
  #files: Candidate[] | null = null
  /** The limit on the number of files, and of row groups, in the last round. */
  #size = 0

  constructor(table: MountedTable, need: Need, local: LocalFiles, supply: Supply) {
    this.need = need
    this.#table = table
    this.#local = local
    this.#supply = supply
  }

  /** Each call chooses more rows than the one before, until `isAll` is true. */
  async next(): Promise<Chosen> {
    const { paths, stop } = this.need
    const { files } = this.#table
    this.#files ??= await this.#candidates()
    if (paths.length === 0 && this.need.within === undefined) {
      const unknown = this.#files.filter(({ file }) => files[file]!.rows === undefined)
      const counted = this.#files.reduce((sum, { file }) => sum + (files[file]!.rows ?? 0), 0)
      return { ...(await this.#choose(unknown, Infinity)), counted }
    }
    for (;;) {
      this.#size = stop === null ? Infinity : Math.max(1, this.#size * (this.#size < 16 ? 4 : 2))
      const chosen = await this.#choose(this.#files, this.#size)
      const rows = chosen.parts.flatMap(({ groups }) => groups).reduce((sum, group) => sum + group.rows, 0)
      if (chosen.isAll || rows >= stop!.rowsMin) return chosen
    }
  }

  /** Opens the first `size` files, and takes the first `size` of their row groups. Those without bounds for the order are always taken. */
  async #choose(candidates: readonly Candidate[], size: number): Promise<Chosen> {
    const [files, laterFiles] = this.#split(candidates, size)
    const closed = files.map(({ file }) => file).filter(file => !this.#open.has(file))
    await this.#local.withFooters(closed, (file, footer) => this.#open.set(file, this.#opened(file, footer)))
    const matching = files.flatMap(({ file }) => this.#open.get(file)!.groups).filter(group => group.mayMatch)
    const [groups, laterGroups] = this.#split(matching, size)
    const parts = Array.from(
      Map.groupBy(groups, ({ file }) => file),
      ([file, some]): Part => {
        const { groups: all, ...layout } = this.#open.get(file)!
        some.sort((a, b) => a.index - b.index)
        const [first, last] = [some[0]!.index, some.at(-1)!.index]
        return { file, ...layout, groups: this.#needsPositions(file) ? all.filter(({ index }) => index >= first && index <= last) : some }
      },
    )
    const [next] = this.#sorted([...laterFiles.slice(0, 1), ...laterGroups.slice(0, 1)])
    return { parts: parts.sort((a, b) => a.file - b.file), counted: 0, isAll: next === undefined, frontier: next?.best ?? null }
  }

  #split<T extends Candidate>(candidates: readonly T[], size: number): [taken: T[], left: T[]] {
    const sorted = this.#sorted(candidates)
    const unbounded = this.need.stop?.order === undefined ? 0 : sorted.findLastIndex(({ best }) => best === undefined) + 1
    return [sorted.slice(0, unbounded + size), sorted.slice(unbounded + size)]
  }

  #sorted<T extends Candidate>(candidates: readonly T[]): readonly T[] {
    const order = this.need.stop?.order
    if (order === undefined) return candidates
    const rankOf = ({ best }: T): number => (best === undefined ? 0 : best === null ? 2 : 1)
    return candidates.toSorted((a, b) => rankOf(a) - rankOf(b) || (order.isDescending ? -1 : 1) * compare(a.best ?? 0n, b.best ?? 0n))
  }

  /**
   * Whether the positions of rows in the file are needed. If so, the excerpt (the local copy of the chosen parts of the file) must skip no
   * row group, so that its positions differ from those in the file by a constant.
   */
  #needsPositions(file: number): boolean {
    const { files } = this.#table
    return files[file]!.hasVector === true || this.need.paths.some(([column]) => column!.name === rowColumn)
  }

  async #candidates(): Promise<Candidate[]> {
    const { id, files } = this.#table
    const { condition, stop, within } = this.need
    const found = new Map<number, Candidate>()
    const judge = (file: number, stats: unknown): void => {
      const boundsOf: BoundsOf = path => this.#boundsOfFile(file, path) ?? this.#boundsInLog(file, path, stats)
      if (mayMatch(condition, boundsOf)) found.set(file, { file, best: this.#bestOf(boundsOf) })
      else found.delete(file)
    }
    for (const file of within?.map(part => part.file) ?? files.keys()) judge(file, null)
    const asked = [...pathsOf(condition), ...(stop?.order === undefined ? [] : [stop.order.path])].filter(path => this.#isStored(path))
    const lacksBounds = ({ file }: Candidate): boolean => asked.some(path => this.#boundsInLog(file, path, null).min === undefined)
    if (found.values().filter(lacksBounds).drop(footersMax).next().done === true) return [...found.values()]
    const paths = new Map(asked.map(path => [path.at(-1), path.map(({ physicalName }) => physicalName)]))
    await this.#supply({ kind: 'statistics', id, files: [...found.keys()], paths: [...paths.values()] })
    for await (const line of createInterface({ input: createReadStream(statisticsPath(id)) })) {
      const [file, stats] = JSON.parse(line) as [number, string]
      // Statistics that are not valid JSON count as missing.
      if (found.has(file)) judge(file, jsonOrUndefined(stats) ?? null)
    }
    return [...found.values()]
  }

  #opened(file: number, footer: Footer): OpenFile {
    const { paths, condition, within } = this.need
    footer.assertNamesMatchIds(this.#table.fields)
    const projection = footer.project(paths.filter(path => this.#isStored(path)))
    const readers = new Map<unknown, (group: number) => Bounds>()
    const admitted = within?.find(part => part.file === file)?.groups
    let firstRow = 0
    const groups = footer.rows.flatMap((rows, index) => {
      firstRow += rows
      const known = new Map<unknown, Bounds>()
      const boundsOf: BoundsOf = path => {
        const field = path.at(-1)
        if (!readers.has(field)) readers.set(field, footer.boundsOf(path))
        if (!known.has(field)) known.set(field, this.#boundsOfFile(file, path) ?? readers.get(field)!(index))
        return known.get(field)!
      }
      const matches = admitted?.some(group => group.index === index) !== false && mayMatch(condition, boundsOf)
      if (rows === 0 || !(matches || this.#needsPositions(file))) return []
      const chunks = footer.chunksOf(index, projection)
      return { file, index, firstRow: firstRow - rows, rows, chunks, mayMatch: matches, best: this.#bestOf(boundsOf) }
    })
    return { fileRows: firstRow, projection, groups }
  }

  #bestOf(boundsOf: BoundsOf): Candidate['best'] {
    const order = this.need.stop?.order
    if (order === undefined) return undefined
    const { min, max, nulls } = boundsOf(order.path)
    return nulls === 'all' ? null : ((order.isDescending ? max : min) as bigint | undefined)
  }

  #isStored([column]: FieldPath): boolean {
    return ![fileColumn, rowColumn, messageColumn].includes(column!.name) && !isPartitionColumn(this.#table, column!)
  }

  /**
   * Returns the bounds of `fileColumn` (the index of a row's file), `rowColumn` (its position in that file) or a partition column. Returns
   * null for the columns that are stored in data files.
   */
  #boundsOfFile(file: number, path: FieldPath): Bounds | null {
    if (this.#isStored(path)) return null
    if (path[0]!.name === fileColumn) return { min: BigInt(file), max: BigInt(file) }
    if (path[0]!.name === rowColumn || path[0]!.name === messageColumn) return {}
    return boundsOfPartition(this.#table.files[file]!.partitionValues?.[path[0]!.physicalName], typeAt(path))
  }

  #boundsInLog(index: number, path: FieldPath, stats: unknown): Bounds {
    const file = this.#table.files[index]!
    if (file.isMisstated === true) return {}
    const { offsets, timesMs } = file
    const type = typeAt(path)
    const column = path.length === 1 && type.kind === 'primitive' ? `${path[0]!.name} ${type.name}` : null
    if (column === 'offset long' && offsets !== undefined) return { min: BigInt(offsets[0]), max: BigInt(offsets[1]) }
    if (column === 'timestamp timestamp' && timesMs !== undefined)
      return { min: BigInt(timesMs[0]) * 1000n, max: BigInt(timesMs[1]) * 1000n }
    return stats === null ? {} : boundsInLog(stats, path, file)
  }
}
