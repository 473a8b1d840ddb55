/** The parts of a search: its matcher, its order and its pace. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shownText } from '../../console/messages/shown-text.ts'
import { resolveEscapes } from '../../src/display/json-escapes.ts'
import { SearchOrder } from '../../src/http/api/kafka/search-order.ts'
import { SearchPace } from '../../src/http/api/kafka/search-pace.ts'
import { filterOf, matcherOf } from '../../src/display/text-matcher.ts'
import { writtenBy, writtenText } from '../support/json-writers.ts'
import { fc } from '../support/fast-check.ts'

test('a text in ASCII is found where the lower case of the bytes has it, and only within the range', async () => {
  const textOf = (units: string[], minLength: number, maxLength: number) =>
    fc.string({ unit: fc.constantFrom(...units), minLength, maxLength, size: 'max' })
  const alphabets = fc.constantFrom(['a', 'A', 'b'], ['a', 'A', 'z', 'Z', '@', '`', '[', '{', '\0'])
  const cases = alphabets.chain(units => fc.tuple(textOf(units, 1, 6), textOf([...units, 'Á', 'á'], 0, 80), fc.nat(8), fc.nat(8)))
  const agrees = fc.property(cases, ([text, hay, start, cut]) => {
    const end = Math.max(0, hay.length - cut)
    const expected = hay.slice(start, end).toLowerCase().includes(text.toLowerCase())
    assert.equal(matcherOf(text, false)(Buffer.from(hay, 'latin1'), start, end), expected)
  })
  await fc.assert(agrees, { numRuns: 3000 })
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

test('any part of a shown text is found, wherever its batch is cut into pieces', async () => {
  const unit = fc.constantFrom(...String.raw`\ \\ \\ \" \/ / \n u00fc \u00fc \u6771 \uD83D \ude00 \u0022 \u005C \u000a \u00 ü a`.split(' '))
  const texts = fc.array(unit, { maxLength: 40, size: 'max' }).map(units => `"${units.join('')}`)
  const holds = (json: string, place: number, length: number, step: number) => {
    const [bytes, target, shown] = [Buffer.from(json), Buffer.alloc(300), shownText(json)]
    assert.equal(target.toString('utf8', 0, resolveEscapes(bytes, target)), shown)
    const characters = Array.from(shown)
    const filter = filterOf(characters.splice(place % characters.length, length).join(''), true)
    assert.ok(bytes.some((_, at) => at % step === 0 && filter.hasMatch(bytes.subarray(at, at + step + filter.matchBytesMax))))
  }
  await fc.assert(fc.property(texts, fc.nat(), fc.integer({ min: 1, max: 5 }), fc.integer({ min: 1, max: 60 }), holds), {
    numRuns: 2000,
  })
})

test('hits come once and in the order of time, whatever their sizes and wherever a search is continued', async () => {
  // For each hit: the offsets and the time since the last one, and its size.
  const steps = fc.array(fc.tuple(fc.integer({ min: 1, max: 900 }), fc.nat(20), fc.constantFrom(10, 900_000)), { maxLength: 25 })
  const holds = fc.property(fc.array(steps, { minLength: 1, maxLength: 5 }), fc.integer({ min: 1, max: 40 }), (partitions, limit) => {
    const logs = partitions.map((log, partition) => {
      let [offset, timestamp] = [-1, 0]
      return log.map(([offsets, ms, bytes]) => ({
        record: { partition, offset: (offset += offsets), timestamp: (timestamp += ms) },
        bytes,
      }))
    })
    const found = []
    let left = logs.map((log, partition) => ({ partition, from: 0, to: (log.at(-1)?.record.offset ?? 0) + 1 }))
    while (left.some(({ from, to }) => from < to)) {
      const order = new SearchOrder(left.map(({ partition, from, to }) => ({ partition, start: 0, offset: from, end: to })))
      const until = found.length + limit
      while (found.length < until && order.left.some(({ from, to }) => from < to))
        for (const range of order.nextRound()) {
          if (found.length === until) break
          const hits = logs[range.partition].filter(({ record: { offset } }) => offset >= range.from && offset < range.to)
          range.from = range.to
          found.push(...order.add(hits, until - found.length))
        }
      left = order.left
    }
    const times = found.map(({ timestamp }) => timestamp)
    assert.deepEqual(
      times,
      times.toSorted((a, b) => a - b),
    )
    for (const [at, log] of logs.entries())
      assert.deepEqual(
        found.filter(({ partition }) => partition === at),
        log.map(({ record }) => record),
      )
  })
  await fc.assert(holds, { numRuns: 500 })
})

/** Returns how many times longer than its 100 reads of 25 ms a search takes, if the event loop runs each timer late by `delayMs`. */
async function slowdown(delayMs: number, isWriting: (nowMs: number) => boolean): Promise<number> {
  let nowMs = 0
  const clock = { monotonic: () => nowMs, sleep: (ms: number) => Promise.resolve(void (nowMs += ms + delayMs)) }
  const pace = new SearchPace({ clock: clock as never, isWriting: () => isWriting(nowMs), signal: new AbortController().signal })
  for (let read = 0; read < 100; read++) {
    nowMs += 25
    await pace.rest()
  }
  return nowMs / 2500
}

test('beside writes, a search rests only if the event loop is late, and never stops', async () => {
  assert.ok((await slowdown(1, () => true)) < 1.1)
  const [some, much] = [await slowdown(4, () => true), await slowdown(20, () => true)]
  assert.ok(some > 2 && much > 7 && much < 9, `${some}, ${much}`)
})

test('a search has its full speed without writes, and from a second after the last one', async () => {
  assert.equal(await slowdown(20, () => false), 1)
  assert.ok((await slowdown(20, nowMs => nowMs <= 25)) < 1.5)
})
