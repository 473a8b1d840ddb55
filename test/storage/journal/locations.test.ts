import assert from 'node:assert/strict'
import { test } from 'node:test'
import { topicNameProblem } from '../../../src/topics/topic-names.ts'
import { newLocation } from '../../../storage/journal/locations.ts'
import { JournalFold, emptyJournalState } from '../../../storage/journal/state.ts'
import { keyBytesMax } from '../../../storage/objects/keys.ts'
import { partitionedLayout } from '../../../storage/old-formats/partitioned-tables.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'
import { fc } from '../../support/fast-check.ts'

/** Creates topics of these names one after the other, deleting each first if it exists, and returns their locations. */
function locationsOf(names: readonly string[]): string[] {
  const fold = new JournalFold(emptyJournalState)
  return names.map((name, i) => {
    const old = fold.state.topicIdsByName.get(name)
    if (old !== undefined) fold.change(i + 1, 0, { type: 'topic-deleted', id: old })
    const id = String(i).padStart(22, 'X')
    const location = newLocation(fold.state, name, id)
    const topic = { id, name, partitions: 1, configs: {}, location, createdMs: 0, internal: false }
    assert.ok(fold.change(i + 1, 0, { type: 'topic-created', topic }), `${name} at ${location}`)
    return location
  })
}

test('a topic of 249 characters that is made again has a table', () => {
  const name = 'n'.repeat(249)
  const [first, second] = locationsOf([name, name])
  assert.equal(first, `topics/${name}`)
  assert.equal(second!.length, 'topics/'.length + 255)
})

test('names that Delta readers take for a log are no folders of tables', () => {
  for (const location of locationsOf(['_delta_log', '_Delta_Log', '_samples'])) assert.match(location, /^topics\/.+\.X+\d$/)
})

test('a topic that is created and deleted all the time leaves one location behind', () => {
  const fold = new JournalFold(emptyJournalState)
  for (let i = 0; i < 1000; i++) {
    const id = String(i).padStart(22, 'X')
    const location = newLocation(fold.state, 'orders', id)
    const topic = { id, name: 'orders', partitions: 1, configs: {}, location, createdMs: 0, internal: false }
    assert.ok(fold.change(i + 1, 0, { type: 'topic-created', topic }))
    assert.ok(fold.change(i + 1, 0, { type: 'topic-deleted', id }))
    assert.ok(fold.change(i + 1, 0, { type: 'topic-purged', id }))
  }
  assert.deepEqual([...fold.state.locations], ['topics/orders'])
})

test('a name that looks like the location of another topic gets its own', () => {
  const name = `orders.${'X'.repeat(22)}`
  assert.deepEqual(locationsOf([name]), [`topics/${name}.${'X'.repeat(21)}0`])
})

test('topics whose names differ only in case have folders that differ in more', () => {
  assert.deepEqual(locationsOf(['Orders', 'orders']), ['topics/Orders', `topics/orders.${'X'.repeat(21)}1`])
})

test('whatever the names, every folder is one that every file system takes and no other topic has', async () => {
  const character = fc.constantFrom('a', 'A', 'b', 'B', '0', '1', '.', '_', '-')
  const short = fc.string({ unit: character, minLength: 1, maxLength: 3 })
  const long = fc.string({ unit: character, minLength: 230, maxLength: 249 })
  const name = fc.oneof(short, long, fc.constantFrom('_delta_log', '.tmp', '...')).filter(text => topicNameProblem(text) === null)
  await fc.assert(
    fc.property(fc.array(name, { maxLength: 30 }), names => {
      const locations = locationsOf(names)
      assert.equal(new Set(locations.map(location => location.toLowerCase())).size, locations.length)
      for (const location of locations) {
        const [top, folder, ...rest] = location.split('/')
        assert.deepEqual([top, rest], ['topics', []])
        assert.ok(folder!.length <= 255 && !['.', '..', '_delta_log'].includes(folder!) && !folder!.endsWith('.'), folder)
        const longest = `${location}/${partitionedLayout.dataFilePath(99_999, 0, 'X'.repeat(22))}`
        assert.ok(Math.max(longest.length, deltaCommitKey(location, 0).length) <= keyBytesMax - 500, 'room for the prefix of the store')
      }
    }),
  )
})
