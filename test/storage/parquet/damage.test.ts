/**
 * A flipped bit in a data file is harmless or reported, and never gives another record (ADR 5). FLIPS=5000 runs more than the usual sample.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { tableFromArrays, tableToIPC } from 'apache-arrow'
import { joinBody } from '../../../storage/objects/keys.ts'
import { rangeReaderOf, readFooter, tailBytes } from '../../../storage/parquet/byte-source.ts'
import { footerChecksumBytes } from '../../../storage/parquet/format/footer-checksum.ts'
import {
  concatenate,
  dataFileEnd,
  footerBytes,
  footerLength,
  footerOf,
  keyValueList,
  sideBySide,
} from '../../../storage/parquet/format/footer.ts'
import { binary } from '../../../storage/parquet/format/footer-structs.ts'
import { patched } from '../../../storage/parquet/format/thrift-compact.ts'
import { writeTable } from '../../../storage/parquet/parquet-library.ts'
import { ParquetWorkers } from '../../../storage/parquet/threads/parquet-workers.ts'
import { seededRandom } from '../../support/env.ts'
import { firstSeed } from '../../support/seeds.ts'
import { flipped, merged, outcomeOf, parquet, partsOf, range, replayed, sampleFile } from './flipped-bits.ts'
import { withWrongChecksum } from './wrong-checksum.ts'

const FLIPS = Number(process.env['FLIPS'] ?? 180)
const verify = file => parquet.verify({ file, isOwn: true, hasRecords: true })
const footerAt = file => file.length - 8 - footerLength(file)
const pagesEnd = file => footerAt(file) - footerChecksumBytes
/** As 0.9.0 wrote it. */
const withoutChecksum = file => concatenate([file.subarray(0, pagesEnd(file)), file.subarray(footerAt(file))])
const indexInFooter = (file, bytes) => Buffer.from(file).indexOf(bytes, footerAt(file))
const libraryFile = columns => writeTable(tableToIPC(tableFromArrays(columns), 'stream'), 'zstd', 1000)

const kinds = {
  'typed columns in small row groups': () => sampleFile({ isKept: false }),
  'typed columns in row groups that merges keep': () => sampleFile(),
  'a merged file': async () => await merged(await sampleFile()),
  'messages as bytes': () => sampleFile({ isTyped: false }),
  'pages in Snappy': () => sampleFile({ compression: 'snappy' }),
  'pages without compression': () => sampleFile({ compression: 'none' }),
}

for (const [kind, make] of Object.entries(kinds)) {
  test(`${kind}: a flipped bit is harmless or reported`, async t => {
    const { layout, file } = await make()
    assert.equal(await verify(file), true)
    const [expected, parts, random] = [await replayed(file), Object.entries(partsOf(file)), seededRandom(firstSeed)]
    const counts = { harmless: 0, reported: 0 }
    for (let flip = 0; flip < FLIPS / Object.keys(kinds).length; flip++) {
      const [part, places] = parts[flip % parts.length]
      const [at, bit] = [places[Math.floor(random() * places.length)], Math.floor(random() * 8)]
      counts[await outcomeOf({ layout, file: flipped(file, at, bit) }, expected, `bit ${bit} of byte ${at}, in the ${part}`)]++
    }
    t.diagnostic(JSON.stringify(counts))
  })
}

test('a thread searches a file with a wrong checksum only if the reader skips the checks', async t => {
  const workers = new ParquetWorkers({ threads: 1, jobsPerThread: 1 })
  t.after(() => workers.close())
  const { file } = await sampleFile({ compression: 'none' })
  const { end } = footerOf(file).rowGroups[0].chunks.find(({ column }) => column === 'offset')
  const search = reader => workers.findRows({ file: reader, wanted: { positions: new Map([[1, [0, 2]]]) }, partition: null })
  for (const bytes of [withWrongChecksum(file), flipped(file, end - 1, 0)]) {
    const reader = { size: bytes.length, read: (from, to) => Promise.resolve(Uint8Array.from(bytes.subarray(from, to))) }
    await assert.rejects(search(reader), /wrong checksum/)
    assert.equal((await search({ ...reader, skipsChecks: true })).matching, 2)
  }
})

test('the checksum of a footer is checked wherever the first read of its file begins', async () => {
  const { file } = await sampleFile()
  const padded = bytes => dataFileEnd(patched(footerOf(file).metadata, { 5: keyValueList(new Map([['pad', 'x'.repeat(bytes)]])) }))
  const fitting = tailBytes - (concatenate(padded(60_000)).length - 60_000)
  for (const bytes of range(footerChecksumBytes + 4, fitting - 2)) {
    const large = concatenate([file.subarray(0, pagesEnd(file)), ...padded(bytes)])
    assert.equal((await readFooter(rangeReaderOf(large))).rows, 48)
    await assert.rejects(readFooter(rangeReaderOf(flipped(large, large.length - 1000, 0))), /wrong checksum/)
  }
})

test('a checksum does not apply to the footer that another program has put in its place', async () => {
  const { file } = await sampleFile()
  const other = footerBytes(patched(footerOf(file).metadata, { 6: binary('another program') }))
  assert.equal(await verify(concatenate([file.subarray(0, footerAt(file)), ...other])), true)
})

test('a file with added columns has a checksum of its own, and its outdated notes are no damage', async () => {
  const { file } = await sampleFile({ isTyped: false })
  const [first] = footerOf(file).rowGroups
  for (const name of ['rating', 'key']) {
    const column = name === 'key' ? range(first.rows).map(String) : Int16Array.from(range(first.rows))
    const wider = sideBySide(file, range(2).fill(libraryFile({ [name]: column })))
    assert.deepEqual([await verify(wider), await verify(withoutChecksum(wider))], [true, true])
    await assert.rejects(verify(flipped(wider, indexInFooter(wider, name), 1)), /wrong checksum/)
  }
})

test('a footer without a checksum is refused if its schema and its column chunks disagree', async () => {
  for (const isTyped of [true, false]) {
    const { layout, file: written } = await sampleFile({ isTyped })
    const file = withoutChecksum(written)
    assert.equal(await verify(file), true)
    for (const name of ['offset', 'value', ...(isTyped ? ['status', 'price', 'valueTemplate'] : [])]) {
      const damaged = flipped(file, indexInFooter(file, name), 1)
      for (const attempt of [() => replayed(damaged), () => merged({ layout, file: damaged }), () => verify(damaged)])
        await assert.rejects(attempt, /its schema and its column chunks disagree/)
    }
  }
})

test('the doctor finds offsets that the statistics of a footer without a checksum leave out', async () => {
  const file = withoutChecksum((await sampleFile({ isKept: false })).file)
  const greatest = indexInFooter(file, Buffer.from(BigInt64Array.of(23n).buffer))
  await assert.rejects(verify(flipped(file, greatest, 4)), /its statistics leave out offset 8/)
})

test('the doctor finds a bit that changes no value, but for which a merge refuses the row group', async () => {
  const { layout, file } = await sampleFile()
  // An unused bit in the header of a zstd frame.
  const damaged = flipped(file, Buffer.from(file).indexOf('28b52ffd', 0, 'hex') + 4, 4)
  assert.deepEqual(await replayed(damaged), await replayed(file))
  await assert.rejects(merged({ layout, file: damaged }), /wrong checksum/)
  await assert.rejects(verify(damaged), /wrong checksum/)
})

test('a file of another program that consumers cannot read is reported, but not as damaged', async () => {
  const fileOf = columns => joinBody([libraryFile({ offset: BigInt64Array.of(1n), ...columns })])
  const check = file => parquet.verify({ file, isOwn: false, hasRecords: true })
  assert.equal(await check(fileOf({})), true)
  assert.match((await check(fileOf({ value: Float64Array.of(1) }))).refusal, /column value has the unsupported Arrow type/)
  assert.equal(await check(libraryFile({ value: Float64Array.of(1) })), true)
})
