import assert from 'node:assert/strict'
import { test } from 'node:test'
import { glueType } from '../../src/publishing/glue.ts'
import type { DeltaType } from '../../storage/delta/schema.ts'
import { fc } from '../support/fast-check.ts'

const structOf = (names: readonly string[], type: DeltaType = 'long'): DeltaType => ({
  type: 'struct',
  fields: names.map(name => ({ name, type, nullable: true, metadata: {} })),
})

test('names in the types of Glue are plain, and plain ones stay as they are', () => {
  const inner = structOf(['user-agent', 'User_Agent', '@type', 'größe', '404'])
  assert.equal(
    glueType({ type: 'array', elementType: inner, containsNull: true }),
    'array<struct<user_agent_2:bigint,User_Agent:bigint,_type:bigint,gr__e:bigint,_404:bigint>>',
  )
})

test('any names become plain ones that differ by more than case', async () => {
  const name = fc.string({ unit: fc.constantFrom('😀', ...'aA_2-`:,<é'.split('')), minLength: 1, maxLength: 4 })
  const property = fc.property(fc.uniqueArray(name, { selector: one => one.toLowerCase(), minLength: 1, maxLength: 30 }), names => {
    const type = glueType(structOf(names))
    assert.match(type, /^struct<([a-zA-Z_]\w*:bigint[,>])+$/)
    assert.equal(new Set(type.slice('struct<'.length, -1).toLowerCase().split(',')).size, names.length)
  })
  await fc.assert(property)
})
