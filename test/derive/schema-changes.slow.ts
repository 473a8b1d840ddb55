/** What the query of a derived topic sees of records whose schema is newer or older than its own. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jobInProcess } from '../sql/in-process.ts'
import { bytesOf, record } from '../storage/values/layouts/support.ts'
import { compiled, register, subjects } from './in-process.ts'

/** Registers a schema, and returns a function that encodes a value from small numbers and short texts. The index of a branch is a number. */
function avro(schema: unknown) {
  const prefix = register('AVRO', JSON.stringify(schema))
  const encoded = (part: number | string) => (typeof part === 'number' ? [2 * part] : [2 * part.length, ...Buffer.from(part)])
  return (...parts: (number | string)[]) => Buffer.concat([prefix, Buffer.from(parts.flatMap(encoded))])
}

function proto(text: string) {
  const prefix = register('PROTOBUF', `syntax = "proto3"; ${text}`)
  return (hex: string) => Buffer.concat([prefix, bytesOf(hex)])
}

const [card, cash] = [record('Card', { brand: 'string' }), record('Cash', { till: 'int' })]
const orders = (payment: unknown) => avro(record('Order', { id: 'int', payment }))

test('changes of the schema of a source', async t => {
  const job = await jobInProcess(t)
  /** The query is set when the source has only `known`. Returns the rows and the failures. */
  const run = async (sql: string, known: Buffer, ...records: Buffer[]) => {
    const { values, failed } = await (await compiled(job, sql, { t: [known] })).run(records)
    return [...values, ...failed]
  }

  await t.test('a union that gains a type keeps its fields, and a value of that type fails a query that reads into it', async () => {
    const [first, second] = [orders(['null', card]), orders(['null', cash, card])]
    const rows = (sql: string) => run(sql, first(0, 1, 'a'), second(1, 2, 'visa'), second(2, 0), second(3, 1, 7))
    assert.deepEqual(await rows("SELECT id FROM t WHERE payment.brand = 'visa'"), ['{"id":1}', '2 type payment'])
    assert.deepEqual(await rows('SELECT id FROM t WHERE payment IS NULL'), ['{"id":2}'])
    assert.deepEqual(await rows('SELECT id FROM t WHERE payment IS NOT NULL'), ['{"id":1}', '{"id":3}'])
    assert.deepEqual(await rows("SELECT id FROM t WHERE payment IS NULL OR payment.brand = ''"), ['{"id":2}', '2 type payment'])
    assert.deepEqual(await rows('SELECT payment.brand FROM t'), ['{"brand":"visa"}', '{"brand":null}', '2 type payment.brand'])
    assert.deepEqual(await rows("SELECT payment ->> 'brand' AS b FROM t"), ['{"b":"visa"}', '{"b":null}', '2 type payment'])
    assert.deepEqual(await rows('SELECT id + 0 AS id FROM t'), ['{"id":1}', '{"id":2}', '{"id":3}'])
    assert.deepEqual(await rows('SELECT payment AS p FROM t'), ['{"p":{"brand":"visa"}}', '{"p":null}', '{"p":{"Cash":{"till":7}}}'])
  })

  await t.test('the same holds for a scalar, and inside a list', async () => {
    const [text, textOrNumber] = [orders('string'), orders(['int', 'string'])]
    const upper = await run('SELECT payment || id AS p FROM t', text(0, 'a'), textOrNumber(1, 1, 'b'), textOrNumber(2, 0, 5))
    assert.deepEqual(upper, ['{"p":"b1"}', '1 type payment'])
    const [first, second] = [card, ['null', card, cash]].map(items => orders({ type: 'array', items }))
    const sql = 'SELECT list_transform(payment, lambda p: upper(p.brand)) AS b FROM t'
    const lists = await run(sql, first(0, 1, 'a', 0), second(1, 3, 1, 'b', 0, 1, 'c', 0), second(2, 2, 1, 'd', 2, 7, 0))
    assert.deepEqual(lists, ['{"b":["B",null,"C"]}', '1 type payment'])
  })

  await t.test('an object that is taken whole has the older members of an empty record, which was the branch of a union', async () => {
    const [older, newer] = [[card, cash], record('Card', {})].map(type => orders(record('Payment', { by: type })))
    const { run } = await compiled(job, 'SELECT coalesce(payment, NULL) AS p FROM t', { t: [newer(0), older(1, 0, 'a')] })
    const { values, failed } = await run([newer(0), older(1, 0, 'a'), older(2, 1, 7)])
    assert.deepEqual([values, failed], [['{"p":{"by":{}}}', '{"p":{"by":{"brand":"a"}}}'], ['2 type payment.by']])
  })

  await t.test('a text that fails its record is no reason to reject it, but another text is', async () => {
    const [first, second] = [[card], [card, cash]].map(types =>
      avro(record('Order', { tag: record('Tag', { brand: 'string' }), payment: ['null', ...types] })),
    )
    const rows = (where: string) => run(`SELECT 1 AS n FROM t WHERE ${where}`, first('a', 1, 'a'), second('a', 2, 7), second('b', 2, 7))
    assert.deepEqual(await rows("(payment ->> 'brand') = 'x'"), ['0 type payment', '1 type payment'])
    assert.deepEqual(await rows("(payment ->> 'brand') = 'x' AND (tag ->> 'brand') = 'b'"), ['1 type payment'])
  })

  await t.test('a value of a new type inside an object, a map or a list is part of its text', async () => {
    const [first, second] = [[], ['int']].map(more => orders(record('P', { k: 'int', u: ['null', 'string', ...more] })))
    const sql = "SELECT payment ->> 'u' AS u FROM t WHERE (payment ->> 'k') = '2'"
    assert.deepEqual(await run(sql, first(0, 1, 0), second(1, 2, 2, 5)), ['{"u":"5"}'])
    assert.deepEqual(await run("SELECT payment AS p, payment ->> 'u' AS u FROM t", first(0, 1, 0), second(1, 2, 2, 5)), [
      '{"p":{"k":2,"u":{"int":5}},"u":"5"}',
    ])
    const [old, gifts] = [[], [record('Voucher', { brand: 'string' })]].map(more => orders(record('B', { by: ['null', card, ...more] })))
    assert.deepEqual(await run("SELECT payment ->> '$.by.brand' AS b FROM t", old(0, 0), gifts(1, 2, 'gift')), ['{"b":"gift"}'])
    const [texts, mixed] = ['string', ['string', 'long']].map(values => orders({ type: 'map', values }))
    const map = mixed(1, 2, 'page', 0, 'b', 'n', 1, 5, 0)
    assert.deepEqual(await run("SELECT payment ->> 'page' AS p FROM t", texts(0, 0), map), ['{"p":"b"}'])
    const [cards, both] = [card, [card, cash]].map(items => orders({ type: 'array', items }))
    const rows = (query: string) => run(query, cards(0, 1, 'a', 0), both(1, 2, 0, 'b', 1, 7, 0))
    assert.deepEqual(await rows('SELECT e FROM t, unnest(payment) u(e)'), ['{"e":{"brand":"b"}}', '{"e":{"Cash":{"till":7}}}'])
    assert.deepEqual(await rows("SELECT e ->> 'till' AS n FROM t, unnest(payment) u(e)"), ['{"n":null}', '{"n":"7"}'])
    assert.deepEqual(await rows('SELECT len(payment) AS n FROM t'), ['{"n":2}'])
    assert.deepEqual(await rows('SELECT e.brand FROM t, unnest(payment) u(e)'), ['0 type payment.brand'])
    assert.deepEqual(await rows("SELECT id FROM t, unnest(payment) u(e) WHERE e.brand = 'x'"), ['0 type payment'])
  })

  await t.test('so is one inside a recursive part', async () => {
    const [first, second] = [[], ['int']].map(more =>
      avro(record('R', { id: 'int', u: ['null', 'string', ...more], parent: ['null', 'R'], kids: { type: 'array', items: 'R' } })),
    )
    const nested = second(1, 0, 1, 7, 2, 5, 0, 0, 1, 8, 2, 6, 0, 0, 0)
    const rows = (item: string) => run(`SELECT ${item} AS r FROM t`, first(0, 0, 0, 0), nested)
    assert.deepEqual(await rows('parent.id'), ['{"r":7}'])
    assert.deepEqual(await rows("parent ->> 'id'"), ['{"r":"7"}'])
    assert.deepEqual(await rows('[k.id FOR k IN kids]'), ['{"r":[8]}'])
    assert.deepEqual(await rows('to_json(parent)'), ['{"r":{"id":7,"u":5,"parent":null,"kids":[]}}'])
  })

  await t.test('bytes that a union gains beside its text are a new type', async () => {
    const [first, second] = [[], ['bytes', 'int']].map(more => orders(['null', 'string', ...more]))
    const binary = (prefix: Buffer) => Buffer.concat([prefix, bytesOf('04ff01')])
    const rows = (sql: string) => run(sql, first(0, 0), second(1, 1, 'a'), binary(second(2, 2)))
    assert.deepEqual(await rows('SELECT payment AS p FROM t'), ['{"p":"a"}', '{"p":{"bytes":"/wE="}}'])
    assert.deepEqual(await rows("SELECT id FROM t WHERE payment = 'a'"), ['{"id":1}', '1 type payment'])
    const [struct, wider] = [[], ['bytes']].map(more => orders(['string', 'long', ...more]))
    assert.deepEqual(await run('SELECT payment AS p FROM t', struct(0, 0, 'a'), binary(wider(1, 2))), [
      '{"p":{"string":null,"long":null,"bytes":"/wE="}}',
    ])
  })

  await t.test('values of a new type in many fields fail only a query that names one of these', async () => {
    const names = Array.from({ length: 60 }, (_, at) => `f${at}`)
    const [first, second] = [[], ['int']].map(more =>
      avro(record('Wide', { id: 'int', ...Object.fromEntries(names.map(name => [name, ['null', 'string', ...more]])) })),
    )
    const records = [second(1, ...names.flatMap(() => [2, 5])), second(2, ...names.slice(1).flatMap(() => [2, 5]), 1, 'a')]
    const rows = (sql: string) => run(sql, first(0, ...names.map(() => 0)), ...records)
    assert.deepEqual(await rows('SELECT id + 1 AS n FROM t'), ['{"n":2}', '{"n":3}'])
    assert.deepEqual(await rows("SELECT id + 1 AS n FROM t WHERE f59 = 'a'"), ['{"n":3}', '0 type f59'])
  })

  await t.test('bytes that are no text fail a query that reads them or the text around them', async () => {
    const [first, second] = ['string', 'bytes'].map(type =>
      proto(`message M { N d = 1; } message N { int32 k = 1; ${type} u = 2; N n = 3; }`),
    )
    const rows = (item: string) => run(`SELECT ${item} AS r FROM t`, first('0a00'), second('0a0e 0802 1202ff01 1a06 0803 1202ff01'))
    assert.deepEqual(await rows('d.k'), ['{"r":2}'])
    assert.deepEqual(await rows("d.n ->> 'u'"), ['0 type d.n'])
    assert.deepEqual(await rows("d ->> 'u'"), ['0 type d'])
    assert.deepEqual(await rows('d'), ['0 type d'])
    assert.deepEqual(await rows('upper(d.u)'), ['0 type d.u'])
  })

  await t.test('counts and keys need no item, but every other use of a list or map does', async () => {
    const [cards, both] = [card, [card, cash]].map(values => orders({ type: 'map', values }))
    const ofMap = (item: string) => run(`SELECT ${item} AS r FROM t`, cards(0, 0), both(1, 2, 'a', 0, 'visa', 'b', 1, 7, 0))
    assert.deepEqual(await ofMap('map_keys(payment)'), ['{"r":["a","b"]}'])
    assert.deepEqual(await ofMap('cardinality(payment)'), ['{"r":2}'])
    for (const item of [
      "payment['b'].brand",
      'map_values(payment)',
      '[payment[k] FOR k IN map_keys(payment)]',
      'if(id > 0, payment, NULL)',
    ])
      assert.deepEqual(await ofMap(item), ['0 type payment'], item)
    const [texts, bytes] = ['string', 'bytes'].map(type => proto(`message M { repeated ${type} d = 1; }`))
    const ofList = (sql: string) => run(sql, texts('0a0161'), bytes('0a0161 0a02ff01'))
    assert.deepEqual(await ofList('SELECT len(d) AS n FROM t WHERE d IS NOT NULL'), ['{"n":2}'])
    for (const sql of [
      'SELECT len(d) AS n, d[2] AS e FROM t',
      "SELECT len(d) AS n FROM t WHERE 'x' = ANY(d)",
      "SELECT len(d) AS n FROM t WHERE d = ['a', 'b']",
      'SELECT upper(e) AS e FROM t, unnest(d) u(e)',
    ])
      assert.deepEqual(await ofList(sql), ['0 type d'], sql)
    const [list, listOrText] = [[], ['string']].map(more => orders(['null', { type: 'array', items: 'int' }, ...more]))
    assert.deepEqual(await run('SELECT len(payment) AS n FROM t', list(0, 0), listOrText(1, 2, 'a')), ['0 type payment'])
  })

  await t.test('a value of a new type is not NULL in a query that would take a field of any type', async () => {
    const [first, second] = [[], ['string']].map(more => orders(['null', 'int', ...more]))
    for (const [item, expected] of Object.entries({ 'payment IS NULL': '{"r":false}', 'payment::VARCHAR': '{"r":"5"}' })) {
      const rows = await run(`SELECT ${item} AS r FROM t`, first(0, 0), second(1, 1, 5), second(2, 2, 'a'))
      assert.deepEqual(rows, [expected, '1 type payment'], item)
    }
  })

  await t.test('a later member fails a record only if the whole object matters', async () => {
    const withMembers = async (item: string, first: object, later: object) => {
      const { values, failed } = await (await compiled(job, `SELECT ${item} AS x FROM t`, { t: [first] })).run([later])
      return [...values, ...failed].join()
    }
    const [first, later] = [
      { now: { id: 1, city: 'a' }, old: { id: 1 } },
      { now: { id: 2, zip: 1 }, old: { id: 1, zip: 1 } },
    ]
    assert.equal(await withMembers('(coalesce(now, old)).id', first, later), '{"x":2}')
    for (const item of ['coalesce(old, now)', 'old::VARCHAR', '{o: old}::STRUCT(o VARCHAR)', 'md5(coalesce(old, now)::VARCHAR)'])
      assert.match(await withMembers(item, first, later), /^0 type (old|now)$/, item)
    const [cards, wider] = [card, record('Card', { brand: 'string', n: 'int' })].map(values => orders({ type: 'map', values }))
    const ofMap = (item: string) => run(`SELECT ${item} AS r FROM t`, cards(0, 0), wider(1, 1, 'a', 'visa', 7, 0))
    assert.deepEqual([await ofMap("payment['a'].brand"), await ofMap("payment['a']")], [['{"r":"visa"}'], ['0 type payment']])
  })

  await t.test('a long beside a double is not rounded', async () => {
    const large = (prefix: Buffer) => Buffer.concat([prefix, bytesOf('8280808080808020')])
    const [first, second] = [[], ['long']].map(more => orders(['null', 'double', ...more]))
    const rows = (sql: string) => run(sql, first(0, 0), second(1, 2, 5), large(second(2, 2)))
    assert.deepEqual(await rows('SELECT payment AS p FROM t'), ['{"p":5}', '{"p":9007199254740993}'])
    assert.deepEqual(await rows('SELECT payment + 1 AS p FROM t'), ['{"p":6.0}', '1 type payment'])
    for (const type of ['BIGINT', 'VARCHAR', 'DECIMAL(20,0)'])
      assert.match((await rows(`SELECT payment::${type} AS p FROM t`))[1], /^\{"p":"?9007199254740993"?\}$/, type)
    const texts = orders(['null', 'double', 'long', 'string'])
    assert.deepEqual(await run('SELECT payment::BIGINT AS p FROM t', first(0, 0), texts(1, 3, 'a'), large(texts(2, 2)), texts(3, 0)), [
      '{"p":9007199254740993}',
      '{"p":null}',
      '0 type payment',
    ])
    const [struct, wider] = [[], ['long']].map(more => orders(['double', 'string', ...more]))
    assert.deepEqual(await run('SELECT payment AS p FROM t', struct(0, 1, 'a'), large(wider(1, 2))), [
      '{"p":{"double":null,"string":null,"long":9007199254740993}}',
    ])
  })

  await t.test("a newer writer's bytes get no other meaning", async () => {
    const [text, bytes, decimal] = ['string', 'bytes', { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 }].map(orders)
    const copy = 'SELECT payment AS p FROM t'
    assert.deepEqual(await run(copy, text(0, 'a'), decimal(1, '1')), ['{"p":0.49}'])
    assert.deepEqual(await run(copy, decimal(0, '1'), orders('string')(1, '12.50')), ['{"p":"12.50"}'])
    const invalid = Buffer.concat([bytes(2, 2), bytesOf('fffe')])
    for (const sql of [copy, "SELECT payment AS p FROM t WHERE payment = 'b'"])
      assert.deepEqual(await run(sql, text(0, 'a'), bytes(1, 'b'), invalid), ['{"p":"b"}', '1 type payment'])
    const [first, second] = ['string', 'bytes'].map(type => proto(`message M { ${type} s = 1; }`))
    for (const sql of ['SELECT s FROM t', "SELECT s FROM t WHERE s = 'ü'"])
      assert.deepEqual(await run(sql, first('0a0161'), second('0a02c3bc'), second('0a02fffe')), ['{"s":"ü"}', '1 type s'])
    assert.deepEqual(await run('SELECT s FROM t', first('0a0161'), second('0a0162 0a0163')), ['{"s":"c"}'])
  })

  await t.test('a number that replaces a Protobuf enum is not cut, and neither is the reverse', async () => {
    const typed = (type: string) => proto(`message M { ${type} e = 1; } enum E { U = 0; X = 1; N = -1; }`)
    const [known, minusOne] = [typed('E')('0801'), '08ffffffffffffffffff01']
    const rows = (type: string, ...values: string[]) => run('SELECT e FROM t', known, ...values.map(typed(type)))
    assert.deepEqual(await rows('int64', '0801', '08818080808020', minusOne), ['{"e":"X"}', '{"e":"1099511627777"}', '{"e":"N"}'])
    assert.deepEqual(await rows('uint64', minusOne), ['{"e":"18446744073709551615"}'])
    assert.deepEqual(await rows('uint32', '08ffffffff0f'), ['{"e":"4294967295"}'])
    assert.deepEqual(await rows('sint32', '0801'), ['{"e":-1}'])
    assert.deepEqual(await run("SELECT e FROM t WHERE e = 'X'", known, ...['0801', '08818080808020'].map(typed('int64'))), ['{"e":"X"}'])
    assert.deepEqual(await run('SELECT e FROM t', typed('uint32')('0801'), typed('E')(minusOne)), ['{"e":"N"}'])
    assert.deepEqual(await run('SELECT e FROM t', typed('sint32')('0801'), typed('bool')('0801')), ['{"e":true}'])
  })

  await t.test('a Protobuf field is followed to another number if its old one has another wire type now', async () => {
    const first = proto('message M { string s = 1; int32 n = 2; }')('0a0161 1005')
    const shifted = proto('message M { string s = 1; string note = 2; int32 n = 3; }')('0a0162 120178 1806')
    const swapped = proto('message M { int32 n = 1; string s = 2; }')('0807 120163')
    assert.deepEqual(await run('SELECT s, n FROM t WHERE n > 0', first, shifted, swapped), ['{"s":"b","n":6}', '{"s":"c","n":7}'])
  })

  await t.test('a Protobuf map keeps its entries if its keys or values get another wire type', async () => {
    const typed = (types: string) => proto(`message M { map<${types}> m = 1; }`)
    const rows = (known: string, types: string, hex: string) => run('SELECT m FROM t', typed(known)(''), typed(types)(hex))
    assert.deepEqual(await rows('int64, string', 'string, string', '0a060a0175120161'), ['{"m":{"u":"a"}}'])
    assert.deepEqual(await rows('string, string', 'string, bool', '0a050a01751001'), ['{"m":{"u":true}}'])
  })

  await t.test('a Protobuf number that is renamed and repeated is not NULL', async () => {
    const records = [proto('message M { int32 tag = 1; }')('0805'), proto('message M { repeated int32 tags = 1; }')('0a020506')]
    assert.deepEqual(await run('SELECT tag FROM t', ...records), ['{"tag":[5,6]}'])
    assert.deepEqual(await run('SELECT tag + 1 AS n FROM t', ...records), ['0 type tag'])
  })

  await t.test('a Protobuf field that has become repeated fails a query that reads it, if it has several values', async () => {
    const [first, second] = ['', 'repeated'].map(how =>
      proto(`message M { int32 id = 1; ${how} string s = 2; map<string, N> m = 3; ${how} N n = 4; } message N { ${how} string s = 1; }`),
    )
    const records = [second('0801 120161 2200'), second('0802 120161 120162'), second('0803 1a0b 0a016b 1206 0a0161 0a0162 2200 2200')]
    const rows = (items: string) => run(`SELECT ${items} FROM t`, first(''), ...records)
    assert.deepEqual(await rows('id + 1 AS n'), ['{"n":2}', '{"n":3}', '{"n":4}'])
    for (const item of ['s', "s || ''"]) assert.deepEqual(await rows(`${item} AS r`), ['{"r":"a"}', '{"r":""}', '1 type s'], item)
    for (const item of ['m', "m['k'].s", "m ->> 'k'", 'n', 'n.s', "n.s || ''"])
      assert.match((await rows(`${item} AS r`))[2], /^2 type/, item)
    // The same holds for older records, if a field is no longer repeated.
    assert.deepEqual(await run('SELECT s FROM t', proto('message M { string s = 2; }')(''), records[1]), ['0 type s'])
  })

  await t.test('a type of event is never read with the schema of its namesake, or of the union that lists it', async () => {
    const under = (subject: string, value: Buffer): Buffer => (subjects.set(subject, value.readInt32BE(1)), value)
    const created = (name: string, field: string, symbols: string) =>
      under(
        `${name}.Created`,
        proto(`package ${name}; message Created { string ${field} = 1; E e = 2; } enum E { ${symbols} }`)('0a0161 1001'),
      )
    const [order, payment] = [created('orders', 'customer', 'A = 0; B = 1;'), created('payments', 'card', 'C = 0; D = 1;')]
    const expected = ['{"customer":"a","e":"B"}', '{"customer":null,"e":"D"}']
    for (const known of [[order], [order, payment], [payment, order]])
      assert.deepEqual((await (await compiled(job, 'SELECT customer, e FROM t', { t: known })).run([order, payment])).values, expected)
    const [union, own] = [under('t-value', avro([card, cash])(0, 'a')), under('Card', avro(card)('b'))]
    assert.deepEqual((await (await compiled(job, 'SELECT brand FROM t', { t: [union, own] })).run([own])).values, ['{"brand":"b"}'])
    assert.deepEqual(await run('SELECT Card.brand FROM t', union, own), ['{"brand":"b"}'])
    subjects.clear()
  })

  await t.test('a branch keeps its name when it is renamed or widened, or becomes the only one', async () => {
    const known = orders([card, 'int'])(0, 1, 1)
    const [renamed, alone] = [orders(['long', { ...card, name: 'Chip', aliases: ['Card'] }]), orders(card)]
    const rows = await run(
      'SELECT upper(payment.Card.brand) AS b, payment.int AS n FROM t',
      known,
      renamed(1, 1, 'a'),
      renamed(2, 0, 5),
      alone(3, 'b'),
    )
    assert.deepEqual(rows, ['{"b":"A","n":null}', '{"b":null,"n":5}', '{"b":"B","n":null}'])
  })

  await t.test('a schema that becomes one of several types of events keeps its fields', async () => {
    const [first, second] = [avro(card), avro([cash, card])]
    const rows = await run('SELECT brand, upper(brand) AS b FROM t', first('a'), second(1, 'b'), second(0, 7))
    assert.deepEqual(rows, ['{"brand":"b","b":"B"}', '{"brand":null,"b":null}'])
  })

  await t.test('a top-level record that is renamed with an alias keeps its fields', async () => {
    const fields = [{ name: 'make', type: 'string', aliases: ['brand'] }]
    const renamed = avro({ type: 'record', name: 'Chip', aliases: ['Card'], fields })
    assert.deepEqual(await run('SELECT brand, upper(brand) AS b FROM t', avro(card)('a'), renamed('b')), ['{"brand":"b","b":"B"}'])
  })

  await t.test("the query's Protobuf schema is chosen by the message of a record, not by the first of its file", async () => {
    const money = 'message Money { int64 cents = 1; }'
    const payment = proto(`package pay; message Payment { int32 id = 1; } ${money}`)('0801')
    subjects.set('pay.Payment', payment.readInt32BE(1))
    const first = proto('package shop; message Order { string status = 2; }')('120161')
    const second = proto(`package shop; ${money} message Order { string state = 2; }`)('')
    const { run } = await compiled(job, 'SELECT status, upper(status) AS s FROM t', { t: [payment, first] })
    const { values } = await run([Buffer.concat([second.subarray(0, 5), bytesOf('0202 120162')])])
    assert.deepEqual(values, ['{"status":"b","s":"B"}'])
  })

  await t.test('a renamed Protobuf field keeps its name wherever its message is used', async () => {
    const [created, renamed] = ['message Created { Customer customer = 1; }', 'message Customer { string email = 1; string mail = 2; }']
    const first = proto(`${created} message Customer { string mail = 1; }`)('0a03 0a0161')
    const rows = (sql: string, later: Buffer) => run(sql, first, later)
    const updated = proto(`${created.replace('Created', 'Updated')} ${created} ${renamed}`)('0a06 0a0162 120178')
    const renumbered = proto(`message Created { Customer customer = 2; } ${renamed}`)('1206 0a0162 120178')
    for (const later of [updated, renumbered])
      assert.deepEqual(await rows("SELECT customer.mail FROM t WHERE customer.mail = 'b'", later), ['{"mail":"b"}'])
    const paid = proto(`message Created { Customer customer = 1; Customer payer = 2; } ${renamed}`)('1203 0a0162')
    assert.deepEqual(await rows('SELECT payer.mail::VARCHAR AS m FROM t', paid), ['{"m":"b"}'])
  })

  await t.test('an unrelated Protobuf message with the same simple name keeps its symbols', async () => {
    const event = (name: string, symbols: string) =>
      `message ${name} { Info info = 1; message Info { State state = 1; } enum State { ${symbols} } }`
    const [order, refund] = [event('Order', 'NEW = 0; PAID = 1;'), event('Refund', 'OPEN = 0; REJECTED = 1;')]
    const rows = await run('SELECT info.state FROM t', proto(order)('0a020801'), proto(`${refund} ${order}`)('0a020801'))
    assert.deepEqual(rows, ['{"state":"REJECTED"}'])
  })

  await t.test('a text whose branch is removed is not read as the decimal beside it', async () => {
    const decimal = { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 }
    const [first, second] = [orders([decimal, 'string']), orders(decimal)]
    assert.deepEqual(await run('SELECT payment + 0 AS p FROM t', second(0, 'a'), first(1, 0, 'a'), first(2, 1, 'a')), [
      '{"p":0.97}',
      '1 type payment',
    ])
  })

  await t.test('a plan of 0.9.0 is not upgraded if it reads a union that has lost a branch', async () => {
    const [wide, narrow] = [orders(['null', card, cash])(1, 1, 'visa'), orders(['null', card])(2, 1, 'amex')]
    const outcomeOf = async (list: string) =>
      await (await compiled(job, `SELECT ${list} FROM t`, { t: [narrow, wide] })).upgrade({ compiler: undefined, mergesUnions: undefined })
    for (const list of ['payment', "payment ->> 'brand' AS b", 'upper(payment.brand) AS b'])
      assert.match(await outcomeOf(list), /reads a union/, list)
    assert.equal((await outcomeOf('id + 1 AS n')).compiler, 1)
  })

  await t.test('a renamed symbol of Protobuf keeps its name, and a new one has its own', async () => {
    const version = (symbols: string) => proto(`message M { E e = 1; } enum E { ${symbols} }`)
    const [first, second, third] = ['NONE = 0; PAID = 1;', 'E_NONE = 0; E_PAID = 1; E_LATE = 2;', 'NONE = 0; DONE = 1; PAID = 2;'].map(
      version,
    )
    const rows = await run("SELECT e, e = 'PAID' AS is FROM t", first('0801'), second('0801'), second(''), second('0802'), third('0802'))
    assert.deepEqual(rows, ['{"e":"PAID","is":true}', '{"e":"NONE","is":false}', '{"e":"E_LATE","is":false}', '{"e":"2","is":false}'])
  })

  await t.test('a Protobuf field keeps its type and its zero, but no number is cut', async () => {
    const first = proto('message M { string s = 1; int32 z = 2; N n = 3; int32 big = 4; } message N { int32 a = 1; }')
    const second = proto('message M { bytes s = 1; optional int32 z = 2; repeated N n = 3; int64 big = 4; } message N { int32 a = 1; }')
    const rows = await run('SELECT s, z, n.a, big FROM t', first('1a00'), second('0a0161 1a020807 208080808010'))
    assert.deepEqual(rows, ['{"s":"a","z":0,"a":7,"big":4294967296}'])
  })

  await t.test('a new member of a oneof replaces no old one when messages are merged', async () => {
    const [first, second] = ['', 'int32 b = 2;'].map(more => proto(`message M { oneof o { int32 a = 1; ${more} } }`))
    assert.deepEqual(await run('SELECT a, a + 1 AS n FROM t', first('0801'), second('0805 1007')), ['{"a":5,"n":6}'])
  })

  await t.test('an empty list stays empty when its items get a wider type', async () => {
    const [first, second] = ['int', 'double'].map(items => orders({ type: 'array', items }))
    assert.deepEqual(await run('SELECT list_append(payment, 1) AS p, payment IS NULL AS is FROM t', first(0, 0), second(1, 0)), [
      '{"p":[1],"is":false}',
    ])
  })

  await t.test('an integer that becomes unsigned stays a BIGINT, and only a larger value fails', async () => {
    const [first, second] = ['uint32', 'uint64'].map(type => proto(`message M { ${type} n = 1; }`))
    const rows = await run('SELECT n // 2 AS n FROM t', first('0801'), second('0805'), second('08ffffffffffffffffff01'))
    assert.deepEqual(rows, ['{"n":2}', '1 type n'])
  })

  await t.test('a bool that has become a number is copied as that, and still works as a condition', async () => {
    const [first, second] = ['bool', 'int32'].map(type => proto(`message M { ${type} b = 1; }`))
    assert.deepEqual(await run('SELECT b FROM t', first('0801'), second('0805')), ['{"b":5}'])
    assert.deepEqual(await run('SELECT NOT b AS b FROM t', first('0801'), second('0805')), ['{"b":false}'])
  })

  await t.test('an empty message or record may get its first field, or lose its last', async () => {
    const [empty, full] = ['', 'optional string shop = 1;'].map(fields =>
      proto(`message M { int32 id = 1; P p = 2; } message P { ${fields} }`),
    )
    const [bare, filled] = [record('P', {}), record('P', { shop: ['null', 'string'] })].map(p =>
      avro(record('M', { id: 'int', p: ['null', p] })),
    )
    for (const records of [
      [empty('0801 1200'), full('0802 12030a0161'), empty('0803'), full('0804')],
      [bare(1, 1), filled(2, 1, 1, 'a'), bare(3, 0), filled(4, 0)],
    ]) {
      for (const known of records.slice(0, 2))
        assert.deepEqual(await run('SELECT id FROM t WHERE p IS NOT NULL', known, ...records), ['{"id":1}', '{"id":2}'])
      assert.equal((await run('SELECT p FROM t WHERE p IS NOT NULL', records[0], records[1]))[0], '{"p":{"shop":"a"}}')
    }
  })

  await t.test('a union or record where the query has bytes fails its record, and NULL stays NULL', async () => {
    const bytes = orders(['null', 'bytes'])(0, 1, 'a')
    const [union, other] = [orders(['null', 'int', 'boolean']), orders(['null', card])]
    const rows = (sql: string) => run(sql, bytes, union(1, 0), union(2, 1, 5), other(3, 0), other(4, 1, 'a'))
    assert.deepEqual(await rows('SELECT hex(payment) AS h FROM t'), ['{"h":null}', '{"h":null}', '1 type payment', '3 type payment'])
    assert.deepEqual((await rows('SELECT id FROM t WHERE payment IS NULL')).slice(0, 2), ['{"id":1}', '{"id":3}'])
  })

  await t.test('a Protobuf message where the query has bytes is its encoding, also under another number', async () => {
    const [first, same, moved] = ['bytes f = 2;', 'A f = 2;', 'A f = 3;'].map(f => proto(`message M { ${f} } message A { int32 x = 1; }`))
    const rows = await run('SELECT hex(f) AS h FROM t', first('120161'), same('12020805'), moved('1a020805'))
    assert.deepEqual(rows, ['{"h":"0805"}', '{"h":"0805"}'])
  })
})
