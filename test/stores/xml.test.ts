/** The reader of the XML of S3 and Azure. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { elementsOf, escapeXml, rootOf, textOf } from '../../storage/objects/bucket/xml.ts'
import { fc } from '../support/fast-check.ts'

const parts = ['<', '>', '&', '/', '<Key>', '</Key>', '<Key/>', '<Key ', '&amp;', '&#x110000;', '&#', ';', '\r\n', ' ', 'é', '😀', 'a']
const texts = fc.string({ unit: fc.constantFrom(...parts) })

test('any keys are read back as they were written, and no beginning of a document counts as whole', async () => {
  const property = fc.property(fc.array(texts), fc.nat(), (keys, cut) => {
    const entries = keys.map(key => `<Contents><KeyCount>1</KeyCount><Key a="b">${escapeXml(key)}</Key></Contents>`)
    const xml = `<?xml version="1.0"?><List>${entries.join('')}</List>`
    assert.deepEqual(
      Array.from(elementsOf(xml, 'Contents'), entry => textOf(entry, 'Key')),
      keys,
    )
    assert.deepEqual([rootOf(xml), rootOf(xml.slice(0, cut % xml.length))], ['List', null])
  })
  await fc.assert(property, { numRuns: 300 })
})

test('damaged text yields only parts of itself', async () => {
  const property = fc.property(
    texts,
    xml => [...elementsOf(xml, 'Key')].every(part => xml.includes(part)) && (textOf(xml, 'Key') ?? '').length <= xml.length,
  )
  await fc.assert(property, { numRuns: 1000 })
  assert.equal(textOf('<Key>&#x1F600;&#034;&apos;&other;</Key>', 'Key'), '😀"\'&other;')
})
