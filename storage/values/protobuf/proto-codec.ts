/**
 * Protobuf as a wire format. A *style* names one of the ways in which libraries write the same message. It is an index into `orders`,
 * followed by a comma-separated list of the fields for which the producer has not made the usual choice (`Field.choice`): whether a zero is
 * written, or whether a repeated field is packed. Those fields are numbered in the order in which `ProtoCodec` creates them, so that order
 * must not change.
 *
 * While values are read, a style also lists the fields with a declared default that a message lacks, each after a `-`. A template has no such
 * list, and marks these fields as `absent` in its layout instead.
 */
import { convertedPart, withSpellings } from '../declared/conversions.ts'
import { isProtoDeclared } from '../declared/declared-types.ts'
import { setNulls } from '../layout/codec.ts'
import type { Codec, Part, Site, WireFormat } from '../layout/codec.ts'
import type { ColumnField, ColumnType, GroupType } from '../layout/column-layout.ts'
import { hasDefault, resolved } from '../layout/layout.ts'
import type { RecordType } from '../layout/layout.ts'
import { putVarint } from '../layout/wire-output.ts'
import { listStep, mapStep, repetitionOf } from '../repeats.ts'
import type { ColumnPath } from '../value-fields.ts'
import { MapKeys } from './map-keys.ts'
import { protoConversion } from './proto-declared.ts'
import { Field, framed } from './proto-fields.ts'
import type { FieldOptions } from './proto-fields.ts'
import { protoEnum, protoScalar, putInt, readInt } from './proto-leaves.ts'
import { mergedMessage } from './proto-merge.ts'
import { readTag, skipMessage, skipValue, wire, wireOf } from './proto-skip.ts'

export const protobuf: WireFormat = {
  skip: (input, layout) => skipMessage(input, layout, layout.root),
  zeroOf: () => '',
  compile: (site, root, path) => withSpellings(new ProtoCodec(site, root, path), site),
}

/** Most libraries write fields by number. Go writes those of oneofs last. Some generators keep the order of the schema. */
const orders: readonly ((a: Field, b: Field) => number)[] = [
  (a, b) => a.number - b.number,
  (a, b) => a.oneof - b.oneof || a.number - b.number,
  () => 0,
]

/** Thrown when a field that is not repeated, or a key of a map, occurs again. */
const needsMerge = new Error('a field occurs again')

type Value = Pick<FieldOptions, 'wire' | 'value'>

class ProtoCodec implements Codec {
  readonly #site: Site
  readonly #root: Part
  /** The fields that can be written in two ways (`Field.choice`), each with its usual choice. */
  readonly #choices: { readonly field: Field; readonly usual: boolean }[] = []
  /** The fields with a declared default. `all`: the fields of its message, if it is the last of a nested one. */
  readonly #defaults: { readonly field: Field; readonly column: ColumnField; readonly all: readonly Field[] | null }[] = []
  /** The indexes of the `orders` that make a difference for some message. */
  readonly #orders = new Set([0])
  readonly styles: readonly string[]
  #order = 0
  #isKnown = true

  constructor(site: Site, root: GroupType, path: ColumnPath) {
    this.#site = site
    this.#root = this.#record(root[1], path, true)
    // Add styles for protobuf.js, which writes every field that is set, even to zero.
    this.styles = [
      ...new Set([...this.#stylesWith((_, usual) => usual), ...this.#stylesWith((field, usual) => usual || !field.isRepeated)]),
    ]
  }

  read(row: number): boolean {
    const { input, layout } = this.#site
    const { bytes, at, end } = input
    this.#isKnown = true
    try {
      this.#root.read(row, 0)
    } catch (error) {
      if (error !== needsMerge) throw error
      this.#site.clearRow(row)
      input.open(bytes, at, end)
      skipMessage(input, layout, layout.root)
      input.open(bytes, at, end)
      const merged = mergedMessage(input, layout, resolved(layout.root, layout) as RecordType, path => this.#site.lose(path, 'type'))
      input.open(merged, 0, merged.length)
      this.#root.read(row, 0)
      input.open(bytes, end, end)
      input.doubt()
    }
    return this.#isKnown
  }

  print(): void {
    this.#root.print()
  }

  observedStyles(): readonly string[] {
    // A template needs a column in each nested message, to tell whether that is present.
    const isLacking = ({ mode, observed }: Field): boolean => hasDefault(mode) && !observed
    const lacking = this.#defaults.map(({ field, all }, index) => (isLacking(field) && all?.every(isLacking) !== true ? `-${index}` : ''))
    return this.#stylesWith(({ observed }) => observed).map(style => style + lacking.join(''))
  }

  get unprinted(): readonly ColumnField[] {
    return this.#defaults.flatMap(({ field, column }) => (field.choice ? [] : [column]))
  }

  setStyle(style: string): boolean {
    if (!/^[0-2](,\d+)*(-\d+)*$/.test(style)) return false
    const [stored, ...lacking] = style.split('-')
    for (const [index, { field }] of this.#defaults.entries()) field.choice = !lacking.includes(String(index))
    const [order, ...others] = stored!.split(',').map(Number)
    const unusual = new Set(others)
    this.#order = order!
    for (const [index, { field, usual }] of this.#choices.entries()) field.choice = unusual.has(index) !== usual
    return others.every(index => index < this.#choices.length)
  }

  #stylesWith(choiceOf: (field: Field, usual: boolean) => boolean): string[] {
    const unusual = this.#choices.map(({ field, usual }, index) => (choiceOf(field, usual) === usual ? '' : `,${index}`)).join('')
    return Array.from(this.#orders, order => `${order}${unusual}`)
  }

  #record(fields: readonly ColumnField[], path: ColumnPath, isRoot = false): Part {
    const placed = fields.filter(([, type]) => type[0] !== 'none')
    const all = placed.map(field => this.#columnField(field, path))
    for (const [at, field] of all.entries())
      if (hasDefault(field.mode)) this.#defaults.push({ field, column: placed[at]!, all: !isRoot && at === all.length - 1 ? all : null })
    return this.#message(all)
  }

  #columnField([name, type, number, mode, oneof]: ColumnField, parent: ColumnPath): Field {
    const path = [...parent, name]
    const options = { number: number!, mode: mode!, oneof, depth: path.length }
    const group = mode === 'group' ? number! : null
    const repetition = repetitionOf(path) + 1
    if (typeof type === 'string' || (type[0] !== 'array' && type[0] !== 'map'))
      return this.#field({ ...options, ...this.#value(type, path, group) })
    if (type[0] === 'array') return this.#field({ ...options, repetition, ...this.#value(type[1], [...path, listStep, 'element'], group) })
    return this.#field({ ...options, repetition, ...this.#framed(this.#entry(type[1], type[2], [...path, mapStep], repetition), null) })
  }

  /** Returns the part for an entry of a map. All entries but the first have the repetition level `further`. */
  #entry(keyType: ColumnType, valueType: ColumnType, path: ColumnPath, further: number): Part {
    const { input } = this.#site
    const keys = new MapKeys(input)
    // The libraries write the key and the value of an entry even if they are zero.
    const fieldOf = (number: number, value: Value): Field =>
      this.#field({ number, mode: 'implicit', depth: path.length + 1, ...value }, true)
    const key = this.#value(keyType, [...path, 'key'], null)
    const readKey = key.value.read
    const read: Part['read'] = (row, repetition) => {
      const start = input.at
      readKey(row, repetition)
      if (repetition !== further) keys.clear()
      if (!keys.add(start)) throw needsMerge
    }
    return this.#message([
      fieldOf(1, { ...key, value: { ...key.value, read } }),
      fieldOf(2, this.#value(valueType, [...path, 'value'], null)),
    ])
  }

  #field(options: FieldOptions, writesZero = false): Field {
    const field = new Field(this.#site, options)
    if (writesZero) field.choice = field.observed = true
    if (field.isRepeated ? field.isPackable : field.mode === 'implicit') this.#choices.push({ field, usual: field.choice })
    return field
  }

  #value(type: ColumnType, path: ColumnPath, group: number | null): Value {
    const site = this.#site
    if (isProtoDeclared(type) || (typeof type !== 'string' && type[0] === 'decimal')) {
      const part = site.scalar(type, path, leaf => convertedPart(site, leaf, path, protoConversion(type)))
      return this.#framed(part, null)
    }
    if (typeof type === 'string')
      return { wire: wireOf(type), value: { ...site.scalar(type, path, leaf => protoScalar(site, type, leaf)), isScalar: true } }
    if (type[0] === 'enum') return { wire: wire.varint, value: { ...protoEnum(site, type[1], site.leaf(type, path)), isScalar: true } }
    if (type[0] === 'record') return this.#framed(this.#record(type[1], path), group)
    if (type[0] === 'timestamp') return this.#framed(this.#timestamp(type[1], type[2] === undefined ? path : [...path, type[2]]), null)
    if (type[0] !== 'raw') throw new RangeError(`Protobuf has no ${type[0]}`)
    const { input } = site
    const leaf = site.leaf(type, path)
    const raw: Part = {
      leaves: [leaf],
      read: (row, repetition) => {
        const start = input.at
        skipMessage(input, site.layout, type[2]!.type)
        leaf.setBytes(row, repetition, input, start)
      },
      print: () => {
        const entry = leaf.next()
        leaf.append(site.out, entry, leaf.lengthOf(entry))
      },
    }
    return this.#framed(raw, group)
  }

  #framed(part: Part, group: number | null): Value {
    return { wire: group === null ? wire.length : wire.group, value: framed(this.#site, part, group) }
  }

  /** google.protobuf.Timestamp: the time in microseconds, and beside it the nanoseconds that remain. */
  #timestamp(nanosName: string, path: ColumnPath): Part {
    const site = this.#site
    const { input } = site
    const time = site.leaf('timestamp', path)
    const rest = site.leaf('int32', [...path.slice(0, -1), nanosName])
    const leaves = [time, rest]
    let [low, high, nanos] = [0, 0, 0]
    const readSeconds = (): void => {
      low = input.varint()
      high = input.high
    }
    const parts: Part[] = [
      { leaves: [], read: readSeconds, print: () => putVarint(site.out, low, high) },
      { leaves: [], read: () => void (nanos = readInt(input)), print: () => putInt(site, nanos) },
    ]
    const message = this.#message(
      parts.map((value, i) => this.#field({ number: i + 1, mode: 'implicit', wire: wire.varint, value, depth: 0 })),
    )
    return {
      leaves,
      read: (row, repetition) => {
        message.read(row, repetition)
        if (nanos < 0 || nanos > 999_999_999) {
          site.lose(path)
          return setNulls(leaves, row, repetition, path.length - 1)
        }
        if (!time.setProduct(row, repetition, low, high, 1_000_000, Math.floor(nanos / 1000))) site.lose(path)
        rest.setWords(row, repetition, nanos % 1000, 0)
      },
      print: () => {
        low = time.quotient(1_000_000)
        high = time.high
        nanos = time.rest * 1000 + Math.min(999, Math.max(0, rest.int()))
        message.print()
      },
    }
  }

  /** Returns the part for a message's fields. It reads to the end of the input. */
  #message(fields: readonly Field[]): Part {
    const { input } = this.#site
    const byNumber: (Field | undefined)[] = []
    for (const field of fields) byNumber[field.number] = field
    const sorted = orders.map(order => fields.toSorted(order))
    for (const [order, list] of sorted.entries()) if (list.some((field, i) => field !== sorted[0]![i])) this.#orders.add(order)
    for (const list of sorted) for (const [rank, field] of list.entries()) field.ranks.push(rank)
    const printed = sorted.map(list => list.filter(({ isAbsent }) => !isAbsent))
    const oneofs = Map.groupBy(fields, ({ oneof }) => oneof)
    let messages = 0
    const isPresent = (field: Field): boolean => field.lastMessage === messages
    return {
      leaves: fields.flatMap(({ leaves }) => leaves),
      read: (row, repetition) => {
        const message = ++messages
        let singles = 0
        let rank = 0
        while (input.at < input.end) {
          const tag = readTag(input)
          const field = byNumber[tag >>> 3]
          const before = rank
          rank = field?.ranks[this.#order] ?? rank
          if (rank < before) input.doubt()
          if (field?.tag === (tag | 0)) {
            if (!field.isRepeated) {
              if (field.oneof < 0 ? field.lastMessage === message : oneofs.get(field.oneof)!.some(isPresent)) throw needsMerge
              singles++
            }
            field.read(row, repetition, message)
          } else if (field?.isPackable === true && (tag & 7) === wire.length) field.readPacked(row, repetition, message)
          else {
            skipValue(input, tag)
            this.#isKnown = false
          }
        }
        if (singles === fields.length) return
        for (let i = 0; i < fields.length; i++) if (fields[i]!.lastMessage !== message) fields[i]!.readAbsent(row, repetition)
      },
      print: () => {
        const list = printed[this.#order]!
        for (let i = 0; i < list.length; i++) list[i]!.print()
      },
    }
  }
}
