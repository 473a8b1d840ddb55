/**
 * Random schemas in two versions, with messages of both, and a query that copies all fields. They have no recursive or empty records, no
 * nanoseconds in lists, no empty dates, and no times before the year 1, for which release 0.8.0 gave wrong rows or none.
 */
import { Dice } from '../../storage/values/layouts/generated.ts'

export interface Case {
  readonly type: 'AVRO' | 'PROTOBUF' | 'CONNECT'
  /** The older schema first. */
  readonly schemas: readonly string[]
  readonly messages: readonly (readonly [schema: number, body: Buffer])[]
  readonly fields: readonly string[]
}

const concat = (...parts) => Buffer.concat(parts.flat())
function varint(value) {
  const bytes = []
  for (let rest = BigInt.asUintN(64, BigInt(value)); bytes.length === 0 || rest > 0n; rest >>= 7n)
    bytes.push(Number(rest & 127n) | (rest > 127n ? 128 : 0))
  return Buffer.from(bytes)
}
const zigzag = value => varint((BigInt(value) << 1n) ^ (BigInt(value) >> 63n))
const bytesOf = array => Buffer.from(array.buffer)
const textOf = (dice: Dice) =>
  dice.pick([Buffer.from(dice.text()), Buffer.from('"\\/\n\t\v\x1f\x7f\u2028<'), Buffer.from('2026-03-01'), dice.bytes(4)])
const realOf = (dice: Dice) =>
  dice.pick([
    dice.double(),
    NaN,
    -Infinity,
    -0,
    1e21,
    1e-7,
    5,
    Number(dice.integer(60)),
    dice.below(1e6) / 100,
    dice.bytes(8).readDoubleLE(),
  ])
const floatOf = (dice: Dice) => dice.pick([bytesOf(Float32Array.of(realOf(dice))), dice.bytes(4)])
const isoOf = (dice: Dice) =>
  dice.pick(['2026-03-01T00:30:00+09:00', '1969-12-31T23:59:59.12Z', '2026-03-01T00:00:00.000001Z', 'infinity', 'soon'])

export function avroCase(seed: number): Case {
  const dice = new Dice(seed)
  const sized = bytes => concat(zigzag(bytes.length), bytes)
  const leaf = (type, write, newer = type, fallback?) => ({ types: [type, newer], write, fallback })
  const counted = (type, bits, more, isSigned = true) => leaf({ type, ...more }, () => zigzag(dice.integer(bits, isSigned)))
  const connect = name => ({ 'connect.name': `io.debezium.${name}` })
  const decimal = scale => ({ type: 'bytes', logicalType: 'decimal', precision: 30, scale })
  const fixed = (size, more = {}) => leaf({ type: 'fixed', name: dice.name('F'), size, ...more }, () => dice.bytes(size))
  const leaves = [
    () => leaf('boolean', () => Buffer.of(dice.below(2)), 'boolean', true),
    () => leaf('int', () => zigzag(dice.integer(31)), 'int', 7),
    () => leaf('long', () => zigzag(dice.integer(64)), 'long', -1),
    () => leaf('int', version => (version ? bytesOf(Float64Array.of(realOf(dice))) : zigzag(dice.integer(31))), 'double'),
    () => leaf('float', version => (version ? bytesOf(Float64Array.of(realOf(dice))) : floatOf(dice)), 'double'),
    () => leaf('long', version => (version ? sized(textOf(dice)) : zigzag(dice.integer(64))), 'string'),
    () => leaf('float', () => floatOf(dice), 'float', 0.1),
    () => leaf('double', () => bytesOf(Float64Array.of(realOf(dice))), 'double', 2),
    () => leaf('string', () => sized(textOf(dice)), dice.pick(['string', 'string', 'bytes']), 'none'),
    () => leaf('bytes', () => sized(dice.bytes())),
    () => leaf(decimal(2), () => sized(dice.bytes(dice.pick([1, 3, 12, 17]))), decimal(dice.pick([0, 2, 5]))),
    () => fixed(3),
    () => fixed(8, { logicalType: 'decimal', precision: 18, scale: 4 }),
    () => fixed(16, { logicalType: 'uuid' }),
    () => fixed(12, { logicalType: 'duration' }),
    (name = dice.name('E')) =>
      leaf(
        { type: 'enum', name, symbols: ['A', 'B', 'C'] },
        () => zigzag(dice.below(3)),
        { type: 'enum', name, symbols: ['C', 'D', 'A'], default: 'D' },
        'A',
      ),
    () => counted('int', dice.pick([16, 22, 31]), dice.pick([{ logicalType: 'date' }, connect('time.Date')])),
    () => counted('int', 26, { logicalType: 'time-millis' }),
    () => counted('long', 40, dice.pick([{ logicalType: 'time-micros' }, connect('time.NanoDuration')])),
    () => counted('long', dice.pick([42, 52, 62]), { logicalType: dice.pick(['timestamp-millis', 'local-timestamp-millis']) }, false),
    () => counted('long', 55, dice.pick([{ logicalType: 'timestamp-micros' }, connect('time.MicroTimestamp')])),
    () => leaf({ type: 'string', ...connect('time.ZonedTimestamp') }, () => sized(Buffer.from(isoOf(dice)))),
    () => leaf({ type: 'string', ...connect('time.IsoDate') }, () => sized(Buffer.from('2026-03-01Z'))),
    () => {
      const fields = [
        { name: 'scale', type: 'int' },
        { name: 'value', type: 'bytes' },
      ]
      const type = { type: 'record', name: dice.name('D'), fields, ...connect('data.VariableScaleDecimal') }
      return leaf(type, () => concat(zigzag(dice.pick([0, 2, 18, 18, 20])), sized(dice.bytes(4))))
    },
  ]
  const labelOf = type => (typeof type === 'string' ? type : (type.name ?? type.type))
  const recordOf = depth => {
    const fields = dice.times(2 + dice.below(4), at => {
      const [name, kind] = [dice.name(dice.pick(['f', 'F', 'f_'])), at === 0 ? 9 : dice.below(9)]
      const part =
        dice.below(12) === 0
          ? counted('long', 63, { logicalType: 'timestamp-nanos' })
          : at > 0 && dice.below(20) === 0
            ? leaf('null', () => concat())
            : typeOf(depth + 1)
      const names = [kind === 0 ? null : name, kind === 1 ? null : kind === 2 ? `${name}x` : name]
      return { ...part, names }
    })
    const [name, orders] = [dice.name('R'), [fields, dice.below(3) === 0 ? fields.toReversed() : fields]]
    const fieldsIn = version => orders[version].filter(({ names }) => names[version] !== null)
    const declared = ({ names, types, fallback }, version) => ({
      name: names[version],
      type: types[version],
      ...(version === 1 && fallback !== undefined && { default: fallback }),
      ...(version === 1 && names[0] !== null && names[0] !== names[1] && { aliases: [names[0]] }),
    })
    return {
      types: [0, 1].map(version => ({ type: 'record', name, fields: fieldsIn(version).map(field => declared(field, version)) })),
      write: version => concat(fieldsIn(version).map(field => field.write(version))),
    }
  }
  const unionOf = depth => {
    const branches = []
    for (const one of dice.times(1 + dice.below(3), () => typeOf(depth + 1, false)))
      if (branches.every(({ types }) => types.every(type => !one.types.map(labelOf).includes(labelOf(type))))) branches.push(one)
    if (dice.below(4) > 0)
      branches.splice(
        dice.below(2),
        0,
        leaf('null', () => concat()),
      )
    const both = [branches, dice.below(3) === 0 ? branches.toReversed() : branches]
    return {
      types: both.map((all, version) => all.map(({ types }) => types[version])),
      write: (version, at = dice.below(branches.length)) => concat(zigzag(at), both[version][at].write(version)),
    }
  }
  const typeOf = (depth, mayBeUnion = true) => {
    const kind = depth > 3 ? 9 : dice.below(10)
    if (kind === 0) return recordOf(depth)
    if (kind <= 2 && mayBeUnion) return unionOf(depth)
    if (kind > 4) return dice.pick(leaves)()
    const { types, write } = typeOf(depth + 1)
    const block = version =>
      dice.times(1 + dice.below(2), at => concat(kind === 3 ? [] : sized(Buffer.from(dice.name(`k"${at}`))), write(version)))
    const framed = items => concat(dice.below(2) ? zigzag(items.length) : [zigzag(-items.length), zigzag(concat(items).length)], items)
    return {
      types: types.map(type => (kind === 3 ? { type: 'array', items: type } : { type: 'map', values: type })),
      write: version =>
        concat(
          dice.times(dice.below(3), () => framed(block(version))),
          zigzag(0),
        ),
    }
  }
  const root = recordOf(0)
  const fields = root.types[1].fields.filter(({ type }) => type !== 'null').map(({ name }) => name)
  return caseOf(
    dice,
    'AVRO',
    root.types.map(type => JSON.stringify(type)),
    root.write,
    fields,
  )
}

export function protobufCase(seed: number): Case {
  const dice = new Dice(seed)
  const isProto3 = dice.below(3) > 0
  const sized = bytes => concat(varint(bytes.length), bytes)
  const numbers = (...values) =>
    sized(concat(values.map((value, at) => (dice.below(9) === 0 ? concat() : concat(varint(8 + 8 * at), varint(value))))))
  const leaf = (type, wire, write, newer = type) => ({ types: [type, newer], wire, write })
  const leaves = [
    ...['int32', 'int64', 'uint32', 'uint64', 'sint32', 'sint64', 'bool'].map(type => leaf(type, 0, () => varint(dice.integer(64)))),
    ...['fixed32', 'sfixed32'].map(type => leaf(type, 5, () => dice.bytes(4))),
    ...['fixed64', 'sfixed64'].map(type => leaf(type, 1, () => dice.bytes(8))),
    leaf('int32', 0, () => varint(dice.integer(31)), 'uint64'),
    leaf('float', 5, () => floatOf(dice)),
    leaf('double', 1, () => bytesOf(Float64Array.of(realOf(dice)))),
    leaf('string', 2, () => sized(textOf(dice))),
    leaf('string', 2, () => sized(textOf(dice)), 'bytes'),
    leaf('bytes', 2, () => sized(dice.bytes())),
    leaf('E', 0, () => varint(dice.pick([0, 1, -1, 9]))),
    leaf('google.protobuf.Timestamp', 2, () =>
      numbers(dice.integer(dice.pick([33, 40]), false), dice.pick([0, 5e8, 1, 1000, 123_456_789, 999_999_999])),
    ),
    leaf('google.protobuf.Duration', 2, () => numbers(dice.integer(30), dice.below(1e9))),
    leaf('google.type.Date', 2, () => Buffer.from('0708ea0f10031801', 'hex')),
    leaf('google.protobuf.Int64Value', 2, () => numbers(dice.integer(64))),
    leaf('google.protobuf.Struct', 2, () => Buffer.from('0a0a080a016112031a0162', 'hex')),
  ]
  const declarations = [[], []]
  const fieldOf = (depth, number, isKept) => {
    const item = depth < 3 && dice.below(4) === 0 ? messageOf(depth + 1) : dice.pick(leaves)
    const [name, change, kind] = [dice.name('f'), isKept ? 9 : dice.below(8), dice.below(7)]
    const names = [change === 0 ? null : name, change === 1 ? null : change === 2 ? `${name}x` : name]
    const tagged = (bytes, wire = item.wire, as = number) => concat(varint(as * 8 + wire), bytes)
    const one = version => tagged(item.write(version))
    const field = (declare, write) => ({
      names,
      declare: version => (names[version] === null ? '' : declare(item.types[version], `${names[version]} = ${number};`)),
      write: version => (names[version] === null ? [] : write(version)),
    })
    // A field that is not repeated may occur again, or with another wire type.
    const some = version => dice.times(dice.pick([0, 1, 1, 1, 1, 2]), () => (dice.below(30) > 0 ? one(version) : tagged(dice.bytes(8), 1)))
    if (kind === 0) {
      const packed = version => tagged(sized(concat(dice.times(dice.below(3), () => item.write(version)))), 2)
      return field(
        (type, rest) => `repeated ${type} ${rest}`,
        version => dice.times(dice.below(4), () => (item.wire !== 2 && dice.below(2) ? packed : one)(version)),
      )
    }
    if (kind === 1) {
      const key = dice.pick(['string', 'sint64', 'bool'])
      const keyOf = at => (key === 'string' ? tagged(sized(Buffer.from(`k${at}`)), 2, 1) : tagged(varint(at), 0, 1))
      const entry = (version, at) =>
        concat(
          at === 0 ? [] : keyOf(at),
          dice.below(5) === 0 && item.types[0] !== 'google.type.Date' ? [] : tagged(item.write(version), item.wire, 2),
        )
      return field(
        (type, rest) => `map<${key}, ${type}> ${rest}`,
        version => dice.times(dice.below(3), at => tagged(sized(entry(version, at)), 2)),
      )
    }
    if (kind === 2) {
      const other = () => dice.times(dice.below(2), () => tagged(varint(1), 0, number + 1))
      return field(
        (type, rest) => `oneof o${name} { ${type} ${rest} bool not${name} = ${number + 1}; }`,
        version => [...some(version), ...other()],
      )
    }
    if (kind === 3 && !isProto3)
      return field(
        (type, rest) => `required ${type} ${rest}`,
        version => (dice.below(20) > 0 ? [one(version)] : []),
      )
    return field((type, rest) => `${kind === 4 || !isProto3 ? 'optional' : ''} ${type} ${rest}`, some)
  }
  const messageOf = depth => {
    const fields = [2, 4, 14, 16, 3000, 2 ** 29 - 2].flatMap((number, at) =>
      at === depth || dice.below(3) > 0 ? fieldOf(depth, number, at === depth) : [],
    )
    const name = dice.name('M')
    for (const [version, all] of declarations.entries())
      all.unshift(`message ${name} { ${(dice.below(2) ? fields : fields.toReversed()).map(field => field.declare(version)).join(' ')} }`)
    const body = version => {
      const parts = [...fields.flatMap(field => field.write(version)), ...(dice.below(8) === 0 ? [Buffer.of(0x38, 1)] : [])]
      return concat(
        dice.below(3) > 0
          ? parts
          : parts
              .map(part => [dice.below(99), part])
              .sort((a, b) => a[0] - b[0])
              .map(([, part]) => part),
      )
    }
    return { types: [name, name], wire: 2, write: version => sized(body(version)), body, fields }
  }
  const root = messageOf(0)
  const imports = ['protobuf/timestamp', 'protobuf/duration', 'protobuf/wrappers', 'protobuf/struct', 'type/date'].map(
    path => `import "google/${path}.proto";`,
  )
  const schemas = declarations.map(
    (all, version) =>
      `syntax = "proto${isProto3 ? 3 : 2}"; ${imports.join(' ')} ${all.join('\n')} enum E { ZERO = 0; ${version ? 'FIRST' : 'ONE'} = 1; MINUS = -1; }`,
  )
  return caseOf(
    dice,
    'PROTOBUF',
    schemas,
    root.body,
    root.fields.flatMap(({ names }) => names[1] ?? []),
  )
}

/** Messages of Kafka Connect's JSON converter, each with its schema in an envelope. */
export function connectCase(seed: number): Case {
  const dice = new Dice(seed)
  const leaf = (type, value, name?, more = {}) => ({ schema: { type, name, ...more }, value })
  const leaves = [
    leaf('boolean', () => dice.below(2) === 0),
    leaf('int64', () => Number(dice.integer(50))),
    leaf('float', () => dice.pick([0.1, 3, 'NaN'])),
    leaf('double', () => dice.pick([0.1, 3, 1e22, '-Infinity'])),
    leaf('string', () => dice.text()),
    leaf('bytes', () => dice.bytes().toString('base64')),
    leaf('bytes', () => dice.pick([dice.bytes(3).toString('base64'), 1.5]), 'org.apache.kafka.connect.data.Decimal', {
      parameters: { scale: '2' },
    }),
    leaf('int32', () => dice.below(30_000), 'io.debezium.time.Date'),
    leaf('int64', () => Number(dice.integer(50)), 'io.debezium.time.NanoTimestamp'),
    leaf('int64', () => dice.below(1e9), 'io.debezium.time.MicroTime'),
    leaf('string', () => isoOf(dice), 'io.debezium.time.ZonedTimestamp'),
    leaf('struct', () => ({ scale: 3, value: 'BOI=' }), 'io.debezium.data.VariableScaleDecimal'),
  ]
  const orNull = ({ value }) => (dice.below(6) === 0 ? null : value())
  const structOf = depth => {
    const fields = dice.times(1 + dice.below(4), () => ({ name: dice.name(dice.pick(['f', 'f '])), ...typeOf(depth + 1) }))
    const undeclared = () => (dice.below(4) === 0 ? [['more', dice.pick([1, 'x', '2026-03-01T09:00:00+09:00', [1.5], { a: 1 }])]] : [])
    return {
      schema: { type: 'struct', fields: fields.map(({ name, schema }) => ({ ...schema, field: name })) },
      value: () =>
        Object.fromEntries([...fields.flatMap(field => (dice.below(9) === 0 ? [] : [[field.name, orNull(field)]])), ...undeclared()]),
    }
  }
  const typeOf = depth => {
    const kind = depth > 3 ? 9 : dice.below(7)
    if (kind > 2) return dice.pick(leaves)
    if (kind === 0) return structOf(depth)
    const item = typeOf(depth + 1)
    const some = () => dice.times(dice.below(3), () => orNull(item))
    if (kind === 1) return { schema: { type: 'array', items: item.schema }, value: some }
    return { schema: { type: 'map', keys: { type: 'string' }, values: item.schema }, value: () => Object.fromEntries(some().entries()) }
  }
  const { schema, value } = structOf(0)
  const write = () => Buffer.from(JSON.stringify({ schema, payload: value() }))
  return caseOf(
    dice,
    'CONNECT',
    [],
    write,
    schema.fields.map(({ field }) => field.replace(' ', '_')),
  )
}

function caseOf(dice: Dice, type: Case['type'], schemas: readonly string[], write: (version: number) => Buffer, fields: string[]): Case {
  const messages = dice.times(24, at => [1 - (at % 2), write(1 - (at % 2))] as const)
  return {
    type,
    schemas,
    messages: [...messages, ...messages.slice(0, 4).map(([at, body]) => [at, body.subarray(0, -1)] as const)],
    fields,
  }
}

/** Returns what a release makes of a case: for each query its rows and its failed records. The second argument is its `in-process.ts`. */
export async function outputOf({ type, schemas, messages, fields }: Case, { compiled, register }, job): Promise<string[]> {
  const prefixes = schemas.map(text => register(type, text))
  const values = messages.map(([schema, body]) => concat(prefixes[schema] ?? [], body))
  const samples = { t: values.filter((_, at) => messages[at]![0] === 1) }
  const output = []
  for (const list of [fields.join(', '), `* EXCLUDE (${fields[0]}), 1 AS one`]) {
    const { values: rows, failed, notes } = await (await compiled(job, `SELECT ${list} FROM t`, samples)).run(values)
    output.push(...rows, failed.join(), notes.fields.join())
  }
  return output
}
