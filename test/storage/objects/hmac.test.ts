/** The HMAC of the signer, against that of OpenSSL. */
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { Hmac } from '../../../storage/objects/s3/hmac.ts'
import { fc } from '../../support/fast-check.ts'

test('it agrees for keys and texts of any length, one text after the other', () => {
  const texts = fc.array(fc.string({ unit: 'binary', maxLength: 200, size: 'max' }))
  const agrees = fc.property(fc.uint8Array({ maxLength: 130, size: 'max' }), texts, (key, all) => {
    const hmac = new Hmac(key)
    for (const text of all) assert.equal(hmac.of(text), createHmac('sha256', key).update(text).digest('hex'))
  })
  fc.assert(agrees)
})
