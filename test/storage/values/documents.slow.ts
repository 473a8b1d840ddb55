/** JSON documents come back from typed columns byte for byte, or are refused; nothing in between. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FormReader } from '../../../storage/values/json-forms/form-reader.ts'
import { floatText } from '../../../storage/values/json/json-numbers.ts'
import { ValueSchema } from '../../../storage/values/schema-growth.ts'
import type { ValueField } from '../../../storage/values/schema-growth.ts'
import { ValueWriter } from '../../../storage/values/value-writer.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { fc } from '../../support/fast-check.ts'

interface Taken {
  readonly schema: ValueSchema
  /** What the columns make of each document; null if it has to be kept whole. */
  readonly printed: (string | null)[]
  readonly columns: TypedColumns
}

function take(documents: readonly (string | Uint8Array)[], table: readonly ValueField[] = [], columnsMax = 200): Taken {
  let added: readonly ValueField[] = []
  for (let attempt = 0; ; attempt++) {
    const schema = new ValueSchema(table, added, { columnsMax })
    const columns = new TypedColumns()
    const reader = new FormReader(schema, columns, { hints: [] })
    const fits = documents.map((document, row) => {
      // Neighbouring bytes must not matter.
      const bytes = Buffer.concat([Buffer.from('7"'), Buffer.from(document as string), Buffer.from('5}')])
      return reader.read(new Uint8Array(bytes), 2, 2, bytes.length - 2, row) === null
    })
    if (schema.needsOtherTypes && attempt < 8) {
      added = schema.fields(true)
      continue
    }
    const writer = new ValueWriter(1)
    const printed = fits.map((isWhole, row) => {
      writer.used = 0
      if (!isWhole) return null
      assert.equal(writer.print(columns, row), true)
      return Buffer.from(writer.bytes.subarray(0, writer.used)).toString('latin1')
    })
    return { schema, printed, columns }
  }
}

const latin = (text: string | Uint8Array): string => Buffer.from(text as string).toString('latin1')

/** Documents of these programs must all fit into columns. */
const encoders: Readonly<Record<string, (value: unknown) => string>> = {
  JavaScript: value => JSON.stringify(value),
  'JavaScript with white space': value => JSON.stringify(value, null, 2),
  Python: value => python(value, true),
  'Python without ensure_ascii': value => python(value, false),
  Go: value =>
    JSON.stringify(value).replace(/[<>&\u2028\u2029]/g, character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`),
}

function python(value: unknown, ascii: boolean): string {
  if (Array.isArray(value)) return `[${value.map(item => python(item, ascii)).join(', ')}]`
  if (typeof value === 'object' && value !== null) {
    return `{${Object.entries(value)
      .map(([name, item]) => `${python(name, ascii)}: ${python(item, ascii)}`)
      .join(', ')}}`
  }
  if (typeof value === 'number') return Number.isInteger(value) && Math.abs(value) < 1e15 ? String(value) : floatText(value)
  const text = JSON.stringify(value)
  // oxlint-disable-next-line no-control-regex
  return ascii ? text.replace(/[^\x00-\x7e]/g, unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`) : text
}

const text = fc.string({
  unit: fc.oneof(
    fc.constantFrom('"', '\\', '/', '<', '&', '\n', '\b', '\u0001', '\u007f', '\u2028', 'é', '😀'),
    fc.string({ unit: 'binary', maxLength: 1 }),
  ),
})
const number = fc.oneof(
  fc.integer(),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(value => value + 0),
  fc.maxSafeInteger(),
)
const field = fc.constantFrom('id', 'name', 'price', 'a b', 'é', 'value', 'Offset', '?', 'x"y', 'tags')
const flat = fc.dictionary(field, fc.oneof(text, number, fc.boolean(), fc.constant(null)))
const nested = fc.dictionary(
  field,
  fc.oneof({ depthSize: 'small' }, text, number, fc.constant(null), fc.array(fc.jsonValue()), flat, fc.dictionary(field, flat)),
)

describe('documents in typed columns', () => {
  for (const [name, encode] of Object.entries(encoders)) {
    it(`${name}: what fits comes back byte for byte`, async () => {
      await fc.assert(
        fc.property(fc.array(nested, { minLength: 1, maxLength: 8 }), values => {
          const documents = values.map(encode)
          const { printed } = take(documents)
          for (const [i, document] of documents.entries()) if (printed[i] !== null) assert.equal(printed[i], latin(document))
        }),
        { numRuns: 30 },
      )
    })

    it(`${name}: documents of one shape fit`, async () => {
      const shape = fc.record({
        id: fc.integer(),
        name: text,
        price: fc.double({ noNaN: true, noDefaultInfinity: true, min: 0.5, max: 1e9 }).map(x => Math.floor(x * 64) / 64 + 1 / 128),
        ok: fc.boolean(),
        at: fc.record({ city: text, zip: fc.option(text) }),
        tags: fc.array(text),
      })
      await fc.assert(
        fc.property(fc.array(shape, { minLength: 1, maxLength: 8 }), values => {
          const documents = values.map(encode)
          assert.deepEqual(take(documents).printed, documents.map(latin))
        }),
        { numRuns: 30 },
      )
    })
  }

  it('any bytes come back or are refused', async () => {
    const pieces = fc.array(
      fc.oneof(
        fc.constantFrom(
          '{',
          '}',
          '[',
          ']',
          ',',
          ':',
          '"',
          '"a"',
          '"b"',
          '"a":',
          '{"a":',
          ',"b":',
          'null',
          'true',
          'false',
          ' ',
          '\n',
          '1',
          '-0',
          '0.10',
          '1e5',
          '1E+5',
          '01',
          '1.',
          '\\u00E9',
          '"\\u00e9"',
          '"\\/"',
          '"\\ud800"',
          '18446744073709551616',
          '9223372036854775807',
          '0.1234567890123456789',
          '?',
          '?a',
        ),
        fc.string({ maxLength: 3 }),
      ),
      { maxLength: 12 },
    )
    await fc.assert(
      fc.property(fc.array(pieces, { minLength: 1, maxLength: 10 }), all => {
        const documents = all.map(parts => parts.join(''))
        const { printed } = take(documents)
        for (const [i, document] of documents.entries()) {
          if (printed[i] === null) continue
          assert.equal(printed[i], latin(document))
          assert.doesNotThrow(() => JSON.parse(document) as unknown)
        }
      }),
      { numRuns: 300 },
    )
  })

  it('every number comes back in a BIGINT or a DOUBLE', async () => {
    const spelled = fc.oneof(
      fc.double({ noNaN: true, noDefaultInfinity: true }).map(value => (Object.is(value, -0) ? '0' : String(value))),
      fc.double({ noNaN: true, noDefaultInfinity: true }).map(floatText),
      fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(String),
      fc
        .tuple(fc.integer({ min: -99999, max: 99999 }), fc.integer({ min: 1, max: 9999 }))
        .map(([a, b]) => `${a}.${String(b).padStart(4, '0').replace(/0+$/, '')}`),
    )
    await fc.assert(
      fc.property(spelled, number => {
        const document = `{"n":${number}}`
        assert.deepEqual(take([document]).printed, [document])
      }),
      { numRuns: 300 },
    )
  })

  it('finds types, and widens those of new columns', () => {
    const { schema, printed } = take([
      '{"a":1,"b":"x","c":true,"d":{"e":1.5,"f":null},"g":[1,2]}',
      '{"a":1.5,"b":7,"c":null,"d":null,"g":"none"}',
    ])
    assert.deepEqual(schema.fields(), [
      { name: 'a', type: 'double' },
      { name: 'b', type: 'string' },
      { name: 'c', type: 'boolean' },
      { name: 'd', type: [{ name: 'e', type: 'double' }] },
      { name: 'g', type: 'string' },
    ])
    assert.ok(printed.every(document => document !== null))
  })

  it('keeps the type of a column that the table has', () => {
    const { schema, printed, columns } = take(['{"a":1,"b":2}', '{"a":1.5,"b":3}', '{"a":"x","b":4}'], [{ name: 'a', type: 'long' }])
    assert.deepEqual(printed, ['{"a":1,"b":2}', null, null])
    assert.equal(schema.needsOtherTypes, false)
    // What fits is in the columns all the same.
    assert.deepEqual([...columns.leaves[1]!.words.subarray(0, 6)], [2, 0, 3, 0, 4, 0])
  })

  it('objects with ids as names become text where there are too many columns', () => {
    const documents = Array.from({ length: 50 }, (_, i) => JSON.stringify({ id: i, votes: { [`user${i}`]: i }, last: 'x' }))
    const { schema, printed } = take(documents, [], 10)
    assert.deepEqual(schema.fields(), [
      { name: 'id', type: 'long' },
      { name: 'votes', type: 'string', sqlType: 'JSON' },
      { name: 'last', type: 'string' },
    ])
    assert.deepEqual(printed, documents)
  })

  it('a field that differs only in case or has the name of a column of ours', () => {
    const documents = ['{"value":1,"Key":"a","user":2}', '{"value":1,"Key":"a","USER":2}', '{"user":1,"User":2}']
    const { schema, printed } = take(documents)
    assert.deepEqual(
      schema.fields().map(({ name }) => name),
      ['value_value', 'value_Key', 'user', 'USER_2', 'User_3'],
    )
    assert.deepEqual(printed, documents)
  })

  it('what is no JSON object leaves no columns', () => {
    const documents = ['{"a":1', 'x', '', '[1]', '5', '{"a":1}}', '{"b":tru}', new Uint8Array([0x7b, 0x22, 0xff, 0x22, 0x3a, 0x31])]
    const { schema, printed } = take(documents)
    assert.deepEqual(schema.fields(), [])
    assert.ok(printed.every(document => document === null))
  })

  it('documents that all differ take a limited number of columns, and those of a known form still fit', () => {
    // Each has a thousand names that no other one has.
    const different = Array.from({ length: 300 }, (_, i) => `{${Array.from({ length: 1000 }, (_, n) => `"${i}-${n}":1`).join()}}`)
    const known = '{"id":1}'
    const { schema, printed } = take([known, ...different, known, '{"id":2,"new":3}'])
    assert.equal(schema.leaves.length, 200)
    assert.equal(printed[0], known)
    assert.equal(printed.at(-2), known)
    assert.equal(printed.at(-1), null)
  })
})

describe('hostile documents', () => {
  it('a document of very many empty objects is stored as bytes, and the next one gets columns', () => {
    assert.deepEqual(take([`{${'"a":{},'.repeat(200_000)}"b":1}`, '{"c":1}']).printed, [null, '{"c":1}'])
  })

  it('objects with new names and no columns do not grow the schema without a limit', () => {
    for (const [object, structs] of Object.entries({ '{}': 0, '{"":1}': 80 })) {
      const documents = Array.from({ length: 1000 }, (_, i) => `{"${i}":${object}}`)
      assert.equal(take(documents, [], 10).schema.root.children.size, structs)
    }
  })
})
