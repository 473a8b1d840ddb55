/**
 * Reads the values of one schema (the writer) as a consumer with a newer one (the reader) does. Schemas are given as layouts, which say
 * what the bytes of a value mean. The result is a layout for the writer's bytes, with the names, types and defaults of the reader. Fields
 * that the reader lacks stay, because the bytes are printed from the columns. A type that the reader has only widened stays too: its values
 * go into the wider column (`wider-types.ts`).
 *
 * The reader can also be the schema of a derived topic's query (`Layout.queried`, ADR 22). No value is then invented or rounded: an unknown
 * symbol keeps its name, and a newer writer keeps its numbers, and gets no defaults for the fields that it has removed.
 *
 * Sources: Avro specification 1.12, "Schema Resolution" and "Aliases"; protobuf.dev, "Updating A Message Type".
 */
import { avroDefault } from '../avro/avro-defaults.ts'
import { avroBaseOf } from '../layout/avro-base.ts'
import { absentValueOf, hasDefault, isGroup, nullBranchOf, resolved, rootGroupOf } from '../layout/layout.ts'
import type { EnumType, FieldMode, FilledField, InlineType, Layout, LayoutField, LayoutType, RecordType } from '../layout/layout.ts'
import { leafTypeOf } from '../layout/leaf-types.ts'
import type { LeafKind } from '../layout/leaf-types.ts'
import { WireInput } from '../layout/wire-input.ts'
import { wire as wireTypes, wireOf } from '../protobuf/proto-skip.ts'
import { branchesOf, hasValue, kindOf, matchBranches, matchFields, matchMessages } from './matching.ts'

/** One type can be paired with many types of the other schema. Beyond this many pairs, the writer's types stay as they are. */
const pairsMax = 20_000

/**
 * `reader` is null if there is no newer schema. Results are compared to tell whether rows would differ, so the result omits whatever in the
 * reader does not change the rows, such as a new field whose default is null. Even another order of its types makes tables backfill.
 *
 * `onNarrowed` is called if a union of the writer has lost branches.
 */
export function resolve(writer: Layout, reader: Layout | null, onNarrowed = (): void => undefined): Layout {
  return new Resolver(writer, reader ?? writer, onNarrowed).layout()
}

type Named = RecordType | EnumType

class Resolver {
  readonly #writer: Layout
  readonly #reader: Layout
  readonly #isWriterNewer: boolean
  readonly #onNarrowed: () => void
  readonly #types: Named[] = []
  readonly #filled: Record<number, readonly FilledField[]> = {}
  readonly #empty: number[] = []
  readonly #matched: number[] = []
  readonly #singled: string[] = []
  /** For a newer Protobuf writer: the query's version of each of its messages. It holds also where no known field leads to them. */
  readonly #namesakes: ReadonlyMap<LayoutType, number>
  readonly #indexes = new Map<string, number>()
  /** Pending tasks that build the types which already have an index. Recursion instead could be as deep as the schema is long. */
  readonly #work: (() => void)[] = []

  constructor(writer: Layout, reader: Layout, onNarrowed: () => void) {
    this.#writer = writer
    this.#reader = reader
    this.#onNarrowed = onNarrowed
    this.#isWriterNewer = reader.queried === 'newer'
    this.#namesakes = this.#isWriterNewer ? matchMessages(writer, reader) : new Map()
  }

  layout(): Layout {
    const [writer, reader] = [this.#writer, this.#reader]
    const root = this.#type(writer.root, reader.root)
    for (const make of this.#work) make()
    const [{ queried }, empty] = [reader, this.#empty]
    const marks = { ...(empty.length > 0 && { empty }), ...(queried && { queried, matched: this.#matched, singled: this.#singled }) }
    const layout = { format: writer.format, root, types: this.#types, filled: this.#filled, ...marks }
    // The records in which branches were wrapped must not pass for top-level fields.
    const isValue = !hasRootFields(writer) && !hasRootFields(reader) && hasRootFields(layout)
    return isValue ? { ...layout, root: ['record', [['value', root]]] } : layout
  }

  /** Copies a type of one schema into the result. It is unchanged, except for the messages in `#namesakes`. */
  #copy(reference: LayoutType, layout: Layout): LayoutType {
    const copy = (inner: LayoutType): LayoutType => this.#copy(inner, layout)
    const fields = (all: readonly LayoutField[]): LayoutField[] => all.map(([name, type, ...wire]) => [name, copy(type), ...wire])
    const type = resolved(reference, layout)
    const namesake = layout === this.#writer && this.#indexes.size <= pairsMax ? this.#namesakes.get(reference) : undefined
    if (namesake !== undefined) return this.#type(reference, namesake)
    if (typeof reference === 'number') {
      const key = `${layout === this.#writer ? 'w' : 'r'}${reference}`
      return this.#indexOf(key, () => (type[0] === 'record' ? ['record', fields((type as RecordType)[1])] : (type as Named)))
    }
    if (typeof type === 'string') return type
    if (type[0] === 'array') return ['array', copy(type[1])]
    if (type[0] === 'map') return ['map', type[1], copy(type[2])]
    return type[0] === 'union' || type[0] === 'record' ? [type[0], fields(type[1])] : type
  }

  #indexOf(key: string, make: (index: number) => Named): number {
    const known = this.#indexes.get(key)
    if (known !== undefined) return known
    const index = this.#indexes.size
    this.#indexes.set(key, index)
    this.#work.push(() => void (this.#types[index] = make(index)))
    return index
  }

  #type(written: LayoutType, read: LayoutType): LayoutType {
    const [from, to] = [resolved(written, this.#writer), resolved(read, this.#reader)]
    const isAvro = this.#writer.format === 'avro'
    if (this.#indexes.size > pairsMax) return this.#copy(written, this.#writer)
    if (kindOf(from) === 'union' || kindOf(to) === 'union') return this.#union(written, read)
    if (typeof from !== 'string' && typeof to !== 'string') {
      const pair = `${written as number} ${read as number}`
      if (from[0] === 'array' && to[0] === 'array') return ['array', this.#type(from[1], to[1])]
      if (from[0] === 'map' && to[0] === 'map') return ['map', this.#type(from[1], to[1]), this.#type(from[2], to[2])]
      if (from[0] === 'enum' && to[0] === 'enum') return this.#indexOf(pair, () => this.#enum(from, to, read as number))
      if (from[0] === 'record' && to[0] === 'record') {
        return this.#indexOf(pair, index => {
          this.#matched.push(index)
          return ['record', isAvro ? this.#record(written as number, read as number, index) : this.#message(from, to, index)]
        })
      }
    }
    if (!(isAvro ? readsAvroAs(from, to) : readsProtobufAs(from, to))) return this.#copy(written, this.#writer)
    if (!this.#isWriterNewer || (isAvro ? keepsAvroValues(from, to) : keepsProtobufValues(from, to))) return this.#copy(read, this.#reader)
    // The reader's type shows only some of these values, so each is checked.
    if (from === 'bytes' && to === 'string') return 'utf8'
    if (typeof to !== 'string' && to[0] === 'enum' && (from === 'int64' || from === 'uint32' || from === 'uint64'))
      return this.#indexOf(`${from} ${read as number}`, () => ['enum', to[1], to[2]!, from])
    return this.#copy(written, this.#writer)
  }

  #enum([, symbols, numbers]: EnumType, [, known, knownNumbers]: EnumType, read: number): EnumType {
    if (numbers !== undefined) {
      const matches = numbers.map(number => known[knownNumbers!.indexOf(number)])
      const taken = new Set(matches)
      // A symbol whose name now stands for another number is shown as its own number, like any unknown one.
      return ['enum', symbols.map((symbol, i) => matches[i] ?? (taken.has(symbol) ? String(numbers[i]) : symbol)), numbers]
    }
    const fallback = this.#reader.queried === undefined ? this.#reader.named?.[read]?.fallback : undefined
    const knownSet = new Set(known)
    return ['enum', symbols.map(symbol => (knownSet.has(symbol) ? symbol : (fallback ?? symbol)))]
  }

  // ---- Avro -------------------------------------------------------------------------------------------------------------------

  #record(written: number, read: number, index: number): LayoutField[] {
    const [writer, reader] = [this.#writer, this.#reader]
    const [[, own], [, fields]] = [writer.types[written] as RecordType, reader.types[read] as RecordType]
    const matches = matchFields(writer, written, reader, read)
    const matched = new Set(matches.values())
    const lacking = fields.filter(field => !matched.has(field))
    const filled = (this.#isWriterNewer ? [] : lacking).flatMap(([name, type]): FilledField[] => {
      const text = reader.defaults?.[`${read} ${name}`]
      const bytes = text === undefined ? null : avroDefault(reader, type, text)
      return bytes === null ? [] : [[name, this.#copy(type, reader), Buffer.from(bytes).toString('hex')]]
    })
    // An empty record would be BINARY. It gets one of the reader's fields as NULL, so that it shares the reader's struct.
    const first = filled.length === 0 && !own.some(hasValue) ? lacking.find(hasValue) : undefined
    if (first !== undefined) {
      const branches = branchesOf(first[1], reader).filter(hasValue)
      const type = isStruct(first[1], reader) ? first[1] : branches[0]![1]
      filled.push([first[0], ['union', [nullBranch, [first[0], this.#copy(type, reader)]]], '00'])
    }
    if (filled.length > 0) this.#filled[index] = filled
    if (filled.length > 0 && !own.some(hasValue)) this.#empty.push(index)
    return own.map(field => {
      const [[name, type], match] = [field, matches.get(field)]
      return match === undefined ? [name, this.#copy(type, writer)] : [match[0], this.#type(type, match[1])]
    })
  }

  /**
   * Resolves two types of which at least one is a union. A single type is wrapped if the reader has a struct with a field for each branch.
   * For a query, branches are also merged into the reader's column. In a table they keep their own columns.
   */
  #union(written: LayoutType, read: LayoutType): LayoutType {
    const [writer, reader] = [this.#writer, this.#reader]
    const [from, to] = [branchesOf(written, writer), branchesOf(read, reader).filter(hasValue)]
    const [values, wasStruct, isRoot] = [from.filter(hasValue), isStruct(written, writer), isRootUnion(written, writer)]
    const toStruct = isStruct(read, reader)
    const names = new Set(to.map(([name]) => name))
    if (wasStruct && (!toStruct || values.some(([name]) => !names.has(name)))) this.#onNarrowed()
    const merges = reader.queried !== undefined
    const isPlain = !toStruct && !isRoot && values.length === 1 && to.length === 1
    const matches = isPlain ? new Map([[values[0]!, to[0]!]]) : matchBranches(writer, values, reader, to, merges)
    const branches = from.map((branch): LayoutField => {
      const match = matches.get(branch)
      if (match === undefined) return [branch[0], this.#copy(branch[1], writer)]
      const type = this.#type(branch[1], match[1])
      return toStruct && !wasStruct ? [branch[0], wrapped([match[0], type])] : [toStruct ? match[0] : branch[0], type]
    })
    if (kindOf(resolved(written, writer)) !== 'union') return branches[0]![1]
    if (!merges) return ['union', branches]
    const main = from.indexOf([...matches.keys()][0]!)
    const mergedAs = (typeOf: (branch: LayoutField, at: number) => LayoutType, unresolved: number[]): LayoutType => [
      'union',
      branches.map((branch, at) => (hasValue(branch) ? [branch[0], typeOf(branch, at)] : branch)),
      { main, unresolved },
    ]
    if (toStruct) return new Set(matches.values()).size < matches.size ? mergedAs(wrapped, []) : ['union', branches]
    // A branch that is added at the end changes no bytes, and makes the union one of null and a type.
    if (from.length === 1 && to.length === 1 && !isRoot)
      return ['union', [...branches, values.length === 1 ? nullBranch : [to[0]![0], this.#copy(to[0]![1], reader)]]]
    const isRecord = main >= 0 && isGroup(resolved(from[main]![1], writer))
    if (!wasStruct || main < 0 || (isRoot && !isRecord)) return ['union', branches]
    // Another type of event at the top level keeps its field.
    const unresolved = isRoot ? [] : [...from.keys()].filter(at => hasValue(from[at]!) && !matches.has(from[at]!))
    return mergedAs((branch, at) => (matches.has(from[at]!) ? branch[1] : wrapped(branch)), unresolved)
  }

  // ---- Protobuf ---------------------------------------------------------------------------------------------------------------

  #message([, written]: RecordType, [, fields]: RecordType, index: number): LayoutField[] {
    const byNumber = new Map(fields.map(field => [field[2], field]))
    const numberOf = new Map(fields.map(([name, , number]) => [name, number]))
    const numbers = new Set(written.map(field => field[2]))
    // A query follows a field that a newer writer has given another number, unless it can read the field that now has the old number.
    const isReadable = (field: LayoutField): boolean => byNumber.has(field[2]) && this.#canRead(field, byNumber.get(field[2])!)
    const readable = new Set(written.filter(isReadable).map(field => field[2]))
    const isTaken = (name: string): boolean => numberOf.has(name) && (!this.#isWriterNewer || readable.has(numberOf.get(name)))
    const kept = written.map((field): LayoutField => {
      const [name, type, ...wire] = field
      if (readable.has(wire[0])) {
        const read = this.#field(field, byNumber.get(wire[0])!)
        if (isRepeated(type) && !isRepeated(read[1])) this.#singled.push(`${index} ${read[0]}`)
        return read
      }
      // A number that has become a packed list is still the query's field, also under a new name.
      const queried = this.#isWriterNewer && wire[1] === 'packed' && !numberOf.has(name) ? byNumber.get(wire[0])?.[0] : undefined
      const used = queried === undefined || written.some(([other]) => other === queried) ? name : queried
      const own = [isTaken(used) ? `${name} ${wire[0]}` : used, this.#copy(type, this.#writer)] as const
      // A member of a oneof that the query does not know replaces none that it knows.
      return this.#isWriterNewer ? [...own, wire[0]!, wire[1]!] : [...own, ...wire]
    })
    // Add the reader's new fields that are zero, empty or a declared default when absent. Other new fields are NULL, like any column that a row lacks.
    const lacking = this.#isWriterNewer ? [] : fields.filter(field => !numbers.has(field[2]))
    const added = lacking.filter(([, type, , mode]) => mode === 'implicit' || hasDefault(mode) || isRepeated(type))
    // An empty message would be BINARY. It gets one of the reader's fields as NULL, so that it shares the reader's struct.
    const first = kept.length + added.length === 0 ? (fields.find(([, type]) => !isRepeated(type)) ?? fields[0]) : undefined
    if (first !== undefined) {
      added.push([first[0], first[1], first[2]!, first[3] === 'group' ? 'group' : 'optional'])
      this.#empty.push(index)
    }
    return [...kept, ...added.map(([name, type, number, mode]): LayoutField => [name, this.#copy(type, this.#reader), number!, mode!])]
  }

  /** Returns false if the reader would treat the field as unknown. */
  #canRead([, from, , mode]: LayoutField, [, to, , readMode]: LayoutField): boolean {
    const isSameWire = wireOf(kindOf(resolved(itemOf(from), this.#writer))) === wireOf(kindOf(resolved(itemOf(to), this.#reader)))
    return isSameWire && (mode === 'group') === (readMode === 'group') && (mode !== 'packed' || to !== itemOf(to))
  }

  #field([, from, number, mode, oneof]: LayoutField, [name, to, , readMode]: LayoutField): LayoutField {
    const [fromItem, toItem] = [itemOf(from), itemOf(to)]
    const kinds = [kindOf(resolved(fromItem, this.#writer)), kindOf(resolved(toItem, this.#reader))] as const
    if ((kinds[0] === 'map') !== (kinds[1] === 'map')) return [name, this.#copy(from, this.#writer), number!, mode!]
    // The bytes of a default are those of the reader's type.
    const item =
      hasDefault(readMode) && !this.#isWriterNewer && !readsDefaultAlike(kinds[0], kinds[1], readMode)
        ? this.#copy(toItem, this.#reader)
        : (this.#enumWithDefault(fromItem, toItem, readMode) ?? this.#type(fromItem, toItem))
    if (to !== toItem) return [name, ['array', item], number!, from === fromItem && mode !== 'group' ? 'optional' : mode!]
    // A newer writer's zero must not become NULL, and its message has no zero. It has its own defaults.
    const keepsMode =
      this.#isWriterNewer &&
      (mode === 'implicit' || hasDefault(mode) || hasDefault(readMode) || (readMode === 'implicit' && isMessage(kinds[0])))
    const used = keepsMode ? mode! : readMode === 'required' && mode !== 'required' ? 'optional' : readMode!
    return oneof === undefined || used === 'implicit' || hasDefault(used) ? [name, item, number!, used] : [name, item, number!, used, oneof]
  }

  /** Returns null unless both types are enums, and the writer's lacks the symbol that the reader has for an absent field. */
  #enumWithDefault(written: LayoutType, read: LayoutType, readMode: FieldMode | undefined): LayoutType | null {
    const [from, to, bytes] = [resolved(written, this.#writer), resolved(read, this.#reader), absentValueOf(readMode)]
    if (this.#isWriterNewer || bytes === null || typeof from === 'string' || from[0] !== 'enum' || to[0] !== 'enum') return null
    const number = inputOf(bytes).varint()
    if (from[2]!.includes(number)) return null
    const extended: EnumType = ['enum', [...from[1], String(number)], [...from[2]!, number]]
    return this.#indexOf(`${written as number} ${read as number} ${number}`, () => this.#enum(extended, to as EnumType, read as number))
  }
}

const nullBranch: LayoutField = ['null', 'null']

/** A record adds no bytes to the encoding, so a branch can be wrapped in one to become a field of a struct. */
function wrapped(branch: LayoutField): RecordType {
  return ['record', [branch]]
}

function isRepeated(type: LayoutType): boolean {
  return typeof type === 'object' && (type[0] === 'array' || type[0] === 'map')
}

function itemOf(type: LayoutType): LayoutType {
  return typeof type === 'object' && type[0] === 'array' ? type[1] : type
}

export function hasRootFields(layout: Layout): boolean {
  return rootGroupOf(layout) === resolved(layout.root, layout)
}

/** Whether a type is a top-level union with records. It has a column for each branch, even if it has only one besides null. */
function isRootUnion(type: LayoutType, layout: Layout): boolean {
  return typeof type === 'object' && type === rootGroupOf(layout)
}

/** Whether a type is a union whose column is a struct with a field for each branch. */
export function isStruct(type: LayoutType, layout: Layout): boolean {
  return typeof type === 'object' && type[0] === 'union' && (nullBranchOf(type) < 0 || isRootUnion(type, layout))
}

/**
 * Whether the reader's type has the same encoding but another meaning, such as a timestamp for a long. If both are logical types, the
 * writer's wins: its milliseconds do not become microseconds.
 */
function readsAvroAs(from: InlineType, to: InlineType): boolean {
  const [fromBase, toBase] = [avroBaseOf(from), avroBaseOf(to)]
  if (fromBase !== from && toBase !== to) return false
  const bases = `${kindOf(fromBase)} ${kindOf(toBase)}`
  const isSameSize = bases === 'fixed fixed' && fromBase[1] === toBase[1]
  const hasSameBytes = isSameSize || /^(int (int|long)|long long|(string|bytes) (string|bytes))$/.test(bases)
  return hasSameBytes && leafTypeOf(from as LeafKind) !== leafTypeOf(to as LeafKind)
}

/**
 * Whether to read the bytes as the reader's type, given that both have the same wire type. If both also have the same column type, the
 * writer's type is kept, so that the values do not change.
 */
function readsProtobufAs(from: InlineType, to: InlineType): boolean {
  const isLeaf = (type: InlineType): boolean => !['record', 'map'].includes(kindOf(type))
  if (kindOf(from) === 'map' || kindOf(to) === 'map') return false
  return !isLeaf(from) || !isLeaf(to) || leafTypeOf(from as LeafKind) !== leafTypeOf(to as LeafKind)
}

/** Whether the bytes of the reader's default have the same value in the writer's type. */
function readsDefaultAlike(from: string, to: string, mode: FieldMode): boolean {
  const kinds = `${from} ${to}`
  if (from === to || /^(int64 u?int32|sint64 sint32)$/.test(kinds)) return true
  // Signed and unsigned types agree below 2^31.
  if (/^s?fixed32 s?fixed32$/.test(kinds)) return inputOf(absentValueOf(mode)!).word() >= 0
  if (!/^u?int32 (u?int32|int64)$/.test(kinds)) return false
  const input = inputOf(absentValueOf(mode)!)
  return input.varint() >= 0 && input.high === 0
}

function inputOf(bytes: Uint8Array): WireInput {
  const input = new WireInput()
  input.open(bytes, 0, bytes.length)
  return input
}

function isMessage(kind: string): boolean {
  return wireOf(kind) === wireTypes.length && kind !== 'string' && kind !== 'bytes'
}

/** Whether the reader's type can show every value of the writer's, given `readsAvroAs`: a time as its number or text, or a text as bytes. */
function keepsAvroValues(from: InlineType, to: InlineType): boolean {
  return to === 'int' || to === 'long' || (avroBaseOf(from) === 'string' && (to === 'string' || to === 'bytes'))
}

/** The same, given `readsProtobufAs`: a text as bytes, a symbol or a boolean as a number, or an int32 as a symbol. */
function keepsProtobufValues(from: InlineType, to: InlineType): boolean {
  const kind = kindOf(to)
  if (from === 'string') return to === 'bytes'
  if (from === 'int32') return kind === 'enum'
  if (from === 'boolean') return wireOf(kind) === wireOf(from) && !kind.startsWith('sint')
  if (typeof from === 'string' || from[0] !== 'enum') return false
  return kind.startsWith('int') || (kind.startsWith('uint') && from[2]!.every(number => number >= 0))
}
