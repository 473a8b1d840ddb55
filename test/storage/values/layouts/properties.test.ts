/** Generated schemas, values, damage and edited templates. `Rows.add` checks that each value with a template is restored. */
import assert from 'node:assert/strict'
import { isUtf8 } from 'node:buffer'
import { describe, it } from 'node:test'
import { checkValue } from '../../../../storage/values/layout/layout-reader.ts'
import { Dice, generatedAvro, generatedProto } from './generated.ts'
import { Rows, avroLayout, hex, protoLayout } from './support.ts'
import { seedRange } from '../../../support/seeds.ts'

const seeds = seedRange(30)

const formats = {
  Avro(dice: Dice) {
    const { schema, sample } = generatedAvro(dice)
    return { layout: avroLayout(schema), sample }
  },
  Protobuf(dice: Dice) {
    const { text, sample } = generatedProto(dice)
    return { layout: protoLayout(text), sample }
  },
}

for (const [name, generate] of Object.entries(formats)) {
  const forSeeds = (check: (generated: ReturnType<typeof generate>, dice: Dice) => void) => () => {
    for (const seed of seeds) {
      const dice = new Dice(seed)
      try {
        check(generate(dice), dice)
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error })
      }
    }
  }

  describe(`generated ${name} schemas`, () => {
    it(
      'have their values in columns alone',
      forSeeds(({ layout, sample }) => {
        const rows = new Rows(1000)
        for (let i = 0; i < 8; i++) {
          const { bytes, columns } = sample()
          assert.equal(checkValue(layout, bytes, 0, bytes.length), null)
          assert.equal(rows.add(layout, bytes), null)
          assert.deepEqual(rows.row(), columns)
        }
      }),
    )

    it(
      'keep to any limit of columns, and get the same ones in the next file',
      forSeeds(({ layout, sample }, dice) => {
        const columnsMax = 1 + dice.below(12)
        const { bytes } = sample()
        const first = new Rows(columnsMax)
        const reason = first.add(layout, bytes)
        assert.ok(reason === null || reason === 'columns', String(reason))
        assert.ok(first.schema.leaves.length <= columnsMax)
        const second = new Rows(columnsMax, first.schema.fields())
        assert.equal(second.add(layout, bytes), reason)
        assert.deepEqual([second.template(), second.row(), second.schema.fields(true)], [first.template(), first.row(), []])
      }),
    )

    it(
      'leave no trace of a damaged value that does not decode',
      forSeeds(({ layout, sample }, dice) => {
        const rows = new Rows(1000)
        const { bytes, columns } = sample()
        rows.add(layout, bytes)
        for (let i = 0; i < 20; i++) {
          const damaged = dice.damaged(i % 2 === 0 ? bytes : sample().bytes)
          const reason = rows.add(layout, damaged)
          const isFault = reason === 'malformed' || reason === 'limit'
          assert.equal(checkValue(layout, damaged, 0, damaged.length, rows.columns.items) !== null, isFault, hex(damaged))
          if (isFault) assert.deepEqual(rows.row(), {})
        }
        assert.equal(rows.add(layout, bytes), null)
        assert.deepEqual([rows.row(0), rows.row()], [columns, columns])
        for (const leaf of rows.columns.leaves) assert.ok(leaf.type !== 'string' || isUtf8(leaf.bytes.subarray(0, leaf.used)))
      }),
    )

    it(
      'print a value of the schema or nothing if leaves are missing, and survive edited templates',
      forSeeds(({ layout, sample }, dice) => {
        const rows = new Rows(dice.pick([6, 1000]))
        if (rows.add(layout, sample().bytes) !== null) return
        const template = rows.template()!
        const some = rows.columns.leaves.filter(() => dice.below(2) === 0)
        const text = rows.printed(template, some)!
        const printed = Buffer.from(text || '', 'hex')
        // An empty BINARY part lacks the required fields of proto2.
        if (text !== false && (layout.format === 'avro' || !template.includes('"raw"')))
          assert.equal(checkValue(layout, printed, 0, printed.length), null)
        const words = template.split(/("[^"]*"|\d+)/)
        for (let i = 0; i < 20; i++) {
          const other = dice.pick([
            dice.pick(words),
            dice.pick(words),
            'null',
            '[]',
            '-1',
            '1e9',
            '{}',
            '"raw"',
            '"none"',
            '"null"',
            '"union"',
          ])
          rows.printed(words.with(dice.below(words.length), other).join(''))
        }
      }),
    )
  })
}
