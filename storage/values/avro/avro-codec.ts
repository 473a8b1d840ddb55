/** Avro as a wire format: records, unions, arrays and maps (Avro specification, "Binary Encoding"). */
import { withSpellings } from '../declared/conversions.ts'
import { avroBaseOf } from '../layout/avro-base.ts'
import { guideOf, setNulls, skipEntries, withEntries } from '../layout/codec.ts'
import type { Codec, Part, Site, WireFormat } from '../layout/codec.ts'
import { hasOwnLeaf } from '../layout/column-layout.ts'
import type { ColumnField, ColumnType } from '../layout/column-layout.ts'
import { resolved } from '../layout/layout.ts'
import type { Layout, LayoutType } from '../layout/layout.ts'
import { malformed } from '../layout/wire-input.ts'
import { closeHead, openHead, putZigzag } from '../layout/wire-output.ts'
import { PrintedBytes } from '../printed-bytes.ts'
import { listStep, mapStep, repetitionOf } from '../repeats.ts'
import type { ColumnPath } from '../value-fields.ts'
import { nanosPart } from './avro-declared.ts'
import { avroLeaf, putInt } from './avro-leaves.ts'
import { readBlock, readIndex, skipAvro } from './avro-skip.ts'

export const avro: WireFormat = {
  skip: (input, layout) => skipAvro(input, layout, layout.root),
  zeroOf,
  compile: (site, root, path) => withSpellings(new AvroCodec(site, root, path), site),
}

/**
 * A *style* is one of the ways in which libraries write the same value. Avro's styles differ in how arrays and maps are split into blocks.
 * Most libraries write one block. hamba/avro writes several, by default with their sizes.
 */
const blockStyles: ReadonlyMap<string, { readonly items: number; readonly hasSize: boolean }> = new Map([
  ['0', { items: 2 ** 30 - 1, hasSize: false }],
  ['1', { items: 100, hasSize: true }],
  ['2', { items: 100, hasSize: false }],
])

const nothing: Part = { leaves: [], read: () => {}, print: () => {} }

class AvroCodec implements Codec {
  readonly styles = [...blockStyles.keys()]
  readonly #site: Site
  readonly #root: Part
  #blocks = blockStyles.get('0')!

  constructor(site: Site, root: ColumnType, path: ColumnPath) {
    this.#site = site
    this.#root = this.#part(root, path)
  }

  read(row: number): boolean {
    const { input } = this.#site
    this.#root.read(row, 0)
    if (input.at !== input.end) throw malformed
    return true
  }

  print(): void {
    this.#root.print()
  }

  observedStyles(): readonly string[] {
    return []
  }

  setStyle(style: string): boolean {
    this.#blocks = blockStyles.get(style) ?? this.#blocks
    return blockStyles.has(style)
  }

  #part(type: ColumnType, path: ColumnPath): Part {
    const site = this.#site
    if (type === 'null') return nothing
    if (typeof type === 'string') return avroLeaf(site, type, path)
    switch (type[0]) {
      case 'record':
        return sequence([
          ...type[1].map(([name, field]) => this.#part(field, [...path, name])),
          ...(type[2]?.filled ?? []).map(([name, field, value]) =>
            site.constant(Buffer.from(value, 'hex'), own => new AvroCodec(own, field, [...path, name]).#root),
          ),
        ])
      case 'nullable':
        return nullable(site, type[1], this.#optional(type[2], path), path.length)
      case 'union':
        return this.#union(type[1], path)
      case 'merged':
        return this.#merged(type[1], path)
      case 'array':
        return this.#list(this.#optional(type[1], [...path, listStep, 'element']), path)
      case 'map':
        return this.#list(
          sequence([this.#part(type[1], [...path, mapStep, 'key']), this.#part(type[2], [...path, mapStep, 'value'])]),
          path,
        )
      case 'none':
        return { leaves: [], read: () => skipAvro(site.input, site.layout, type[1].type), print: nothing.print }
      case 'timestamp':
        return nanosPart(site, type[1], path)
      case 'enum':
      case 'fixed':
      case 'decimal':
      case 'raw':
        return avroLeaf(site, type, path)
      default:
        return type satisfies never
    }
  }

  /** As `#part`, for a value that may be absent. A row is stored as bytes if its template could not tell that the value is present. */
  #optional(type: ColumnType, path: ColumnPath): Part {
    const [part, { input }] = [this.#part(type, path), this.#site]
    if (type === 'null' || hasOwnLeaf(type)) return part
    return {
      leaves: part.leaves,
      read: (row, repetition) => {
        input.doubt()
        part.read(row, repetition)
      },
      print: () => {
        throw malformed
      },
    }
  }

  /** A struct with a field for each branch. It is NULL for the branch null. */
  #union(fields: readonly ColumnField[], path: ColumnPath): Part {
    const site = this.#site
    const branches = fields.map(([name, type]) => this.#optional(type, [...path, name]))
    const uses = fields.map(([name]) => site.branch([...path, name]))
    const filled = branches.filter(({ leaves }) => leaves.length > 0)
    const guides = branches.map(({ leaves }) => (leaves.length === 0 ? null : guideOf(leaves)))
    const nullBranch = fields.findIndex(([, type]) => type === 'null')
    // An empty text leaves the column of a time NULL.
    const ofNulls = nullBranch < 0 && (fields[0]![1] === 'iso-date' || fields[0]![1] === 'iso-timestamp') ? 0 : nullBranch
    const depth = path.length
    return {
      leaves: branches.flatMap(({ leaves }) => leaves),
      read: (row, repetition) => {
        const index = readIndex(site.input, branches.length)
        const taken = branches[index]!
        uses[index]!.isUsed = true
        const level = index === nullBranch ? Math.max(0, depth - 1) : depth
        for (const branch of filled) if (branch !== taken) setNulls(branch.leaves, row, repetition, level)
        taken.read(row, repetition)
      },
      print: () => {
        let index = 0
        while (index < guides.length && (guides[index]?.level() ?? 0) <= depth) index++
        if (index === guides.length) index = ofNulls
        if (index < 0) throw malformed
        const taken = branches[index]!
        putInt(site, index)
        for (const branch of filled) if (branch !== taken) skipEntries(branch.leaves)
        taken.print()
      },
    }
  }

  /** All branches fill the same column. It is NULL for the branch null, and for a branch that it cannot hold. */
  #merged(fields: readonly ColumnField[], path: ColumnPath): Part {
    const site = this.#site
    const branches = fields.map(([, type]) => site.exact(() => this.#part(type, path)))
    const leaves = [...new Map(branches.flatMap(branch => branch.leaves).map(leaf => [leaf.values, leaf])).values()]
    const reads = branches.map((branch, index): Part['read'] => {
      const own = new Set(branch.leaves.map(({ values }) => values))
      const others = leaves.filter(({ values }) => !own.has(values))
      const isLost = fields[index]![1][0] === 'none'
      const level = isLost || fields[index]![1] === 'null' ? Math.max(0, path.length - 1) : path.length
      return (row, repetition) => {
        if (isLost) site.lose(path, 'type')
        setNulls(others, row, repetition, level)
        branch.read(row, repetition)
      }
    })
    return { leaves, read: (row, repetition) => reads[readIndex(site.input, reads.length)]!(row, repetition), print: nothing.print }
  }

  #list(item: Part, path: ColumnPath): Part {
    const site = this.#site
    const { input } = site
    const { leaves } = item
    const guide = guideOf(leaves)
    const moved = withEntries(leaves)
    const depth = path.length
    const own = repetitionOf(path) + 1
    return {
      leaves,
      read: (row, repetition) => {
        let count = readBlock(input)
        if (count === 0) setNulls(leaves, row, repetition, depth)
        for (let blocks = 0; count > 0; count = readBlock(input)) {
          if (++blocks > 1 || this.#blocks.hasSize || count > this.#blocks.items) input.doubt()
          input.spend(count * leaves.length)
          for (; count > 0; count--, repetition = own) item.read(row, repetition)
        }
      },
      print: () => {
        const { out } = site
        const { items, hasSize } = this.#blocks
        let hasMore = guide.level() > depth
        if (!hasMore) skipEntries(moved)
        while (hasMore) {
          const afterCount = openHead(out)
          const afterSize = hasSize ? openHead(out) : 0
          let count = 0
          for (; hasMore && count < items; count++) {
            site.spend(leaves.length)
            item.print()
            hasMore = guide.continues(own)
          }
          // Size and count are in zigzag encoding. A negative count means that a size follows.
          if (hasSize) closeHead(out, afterSize, (out.used - afterSize) * 2)
          closeHead(out, afterCount, hasSize ? count * 2 - 1 : count * 2)
        }
        putInt(site, 0)
      },
    }
  }
}

function sequence(parts: readonly Part[]): Part {
  const reads = parts.map(({ read }) => read)
  const prints = parts.map(({ print }) => print)
  return {
    leaves: parts.flatMap(({ leaves }) => leaves),
    read: (row, repetition) => {
      for (let i = 0; i < reads.length; i++) reads[i]!(row, repetition)
    },
    print: () => {
      for (let i = 0; i < prints.length; i++) prints[i]!()
    },
  }
}

function nullable(site: Site, nullBranch: number, { leaves, read, print }: Part, depth: number): Part {
  const { input } = site
  const guide = guideOf(leaves)
  const moved = withEntries(leaves)
  return {
    leaves,
    read: (row, repetition) => (readIndex(input, 2) === nullBranch ? setNulls(leaves, row, repetition, depth - 1) : read(row, repetition)),
    print: () => {
      const isNull = guide.level() < depth
      putInt(site, isNull ? nullBranch : 1 - nullBranch)
      if (isNull) skipEntries(moved)
      else print()
    },
  }
}

/** Maximum number of bytes, and of parts, in the zero value of a type. For a larger one, `zeroOf` returns an empty string. */
const zeroMax = 1000

function zeroOf(layout: Layout, root: LayoutType): string {
  const out = new PrintedBytes(2 * zeroMax)
  let parts = 0
  const put = (reference: LayoutType): boolean => {
    const declared = resolved(reference, layout)
    const type = typeof declared === 'string' ? avroBaseOf(declared) : declared
    if (++parts > zeroMax || out.used > zeroMax) return false
    if (typeof type === 'string') out.used += type === 'null' ? 0 : type === 'float' ? 4 : type === 'double' ? 8 : 1
    else if (type[0] === 'record') return type[1].every(field => put(field[1]))
    else if (type[0] === 'union') {
      const index = Math.max(
        0,
        type[1].findIndex(branch => branch[1] === 'null'),
      )
      putZigzag(out, index, 0)
      return index < type[1].length && put(type[1][index]![1])
    } else if (type[0] === 'decimal' && type[2] === undefined) out.append(Uint8Array.of(2, 0), 0, 2)
    else out.used += type[0] === 'fixed' ? type[1] : type[0] === 'decimal' ? type[2]! : 1
    return true
  }
  return put(root) && out.used <= zeroMax ? Buffer.from(out.bytes.subarray(0, out.used)).toString('hex') : ''
}
