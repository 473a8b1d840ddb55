/** The parts of a search: its matcher and its pace. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shownText } from '../../console/messages/shown-text.ts'
import { resolveEscapes } from '../../src/http/api/kafka/json-escapes.ts'
import { SearchPace } from '../../src/http/api/kafka/search-pace.ts'
import { filterOf, matcherOf } from '../../src/http/api/kafka/text-matcher.ts'
import { writtenBy, writtenText } from '../support/json-writers.ts'
import { fc } from '../support/fast-check.ts'

test('a text in ASCII is found where the lower case of the bytes has it, and only within the range', () => {
  const textOf = (units: string[], minLength: number, maxLength: number) =>
    fc.string({ unit: fc.constantFrom(...units), minLength, maxLength, size: 'max' })
  const alphabets = fc.constantFrom(['a', 'A', 'b'], ['a', 'A', 'z', 'Z', '@', '`', '[', '{', '\0'])
  const cases = alphabets.chain(units => fc.tuple(textOf(units, 1, 6), textOf([...units, 'Á', 'á'], 0, 80), fc.nat(8), fc.nat(8)))
  const agrees = fc.property(cases, ([text, hay, start, cut]) => {
    const end = Math.max(0, hay.length - cut)
    const expected = hay.slice(start, end).toLowerCase().includes(text.toLowerCase())
    assert.equal(matcherOf(text, false)(Buffer.from(hay, 'latin1'), start, end), expected)
  })
  fc.assert(agrees, { numRuns: 3000 })
})

test('a text is found after bytes that repeat its end', () => {
  const contains = matcherOf(`B${'a'.repeat(999)}`, false)
  const hay = Buffer.from(`${'A'.repeat(100_000)}b${'A'.repeat(999)}`)
  assert.deepEqual([contains(hay, 0, hay.length), contains(hay, 0, hay.length - 1)], [true, false])
})

test('a text is shown and found alike, whichever library has written the JSON', () => {
  for (const [writer, json] of Object.entries(writtenBy)) {
    const bytes = Buffer.from(json)
    const finds = (text: string, matchCase = true) => matcherOf(text, matchCase)(bytes, 0, bytes.length)
    const shown = JSON.stringify(writtenText)
    assert.ok(shownText(json).includes(shown), writer)
    for (const text of [...writtenText.split(' '), writtenText, `"text": ${shown}`, `"text":${shown}`, json])
      assert.ok(finds(text), `${writer}: ${text}`)
    assert.deepEqual([finds('MÜLLER', false), finds('MÜLLER'), finds('Möller', false)], [true, false, false], writer)
  }
  assert.equal(shownText(String.raw`C:\u00fc`), String.raw`C:\u00fc`)
})

test('any part of a shown text is found, wherever its batch is cut into pieces', () => {
  const unit = fc.constantFrom(...String.raw`\ \\ \\ \" \/ / \n u00fc \u00fc \u6771 \uD83D \ude00 \u0022 \u005C \u000a \u00 ü a`.split(' '))
  const texts = fc.array(unit, { maxLength: 40, size: 'max' }).map(units => `"${units.join('')}`)
  const holds = (json: string, place: number, length: number, step: number) => {
    const [bytes, target, shown] = [Buffer.from(json), Buffer.alloc(300), shownText(json)]
    assert.equal(target.toString('utf8', 0, resolveEscapes(bytes, target)), shown)
    const characters = Array.from(shown)
    const filter = filterOf(characters.splice(place % characters.length, length).join(''), true)
    assert.ok(bytes.some((_, at) => at % step === 0 && filter.hasMatch(bytes.subarray(at, at + step + filter.matchBytesMax))))
  }
  fc.assert(fc.property(texts, fc.nat(), fc.integer({ min: 1, max: 5 }), fc.integer({ min: 1, max: 60 }), holds), {
    numRuns: 2000,
  })
})

/** Returns the time of a search through 96 MB whose reads of 1 MB take 25 ms. */
async function searchMs(isNew: boolean, isWriting: (nowMs: number) => boolean): Promise<number> {
  let nowMs = 0
  const clock = { monotonic: () => nowMs, sleep: (ms: number) => Promise.resolve(void (nowMs += ms)) }
  const pace = new SearchPace({ clock: clock as never, isWriting: () => isWriting(nowMs), signal: new AbortController().signal }, isNew)
  for (let megabytes = 1; megabytes <= 96; megabytes++) {
    nowMs += 25
    await pace.rest(megabytes * 1e6)
  }
  return nowMs
}

test('a search reads 8 MB/s while its broker writes, except for the first 16 MB of a new one', async () => {
  assert.equal(await searchMs(false, () => true), 12_000)
  assert.equal(await searchMs(true, () => true), 16 * 25 + 10_000)
})

test('a search has its full speed without writes, and from a second after the last one', async () => {
  assert.equal(await searchMs(false, () => false), 96 * 25)
  assert.equal(await searchMs(false, nowMs => nowMs <= 25), 8 * 125 + 88 * 25)
})
