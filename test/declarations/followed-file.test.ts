/** When a changed file is loaded. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { canFollow, followFile } from '../../src/declarations/followed-file.ts'
import { writeVolume } from '../helm/volume.ts'
import { newFolder } from './support.ts'

test('a file is loaded once it stands still, and fails until it is mended', async t => {
  const folder = newFolder(t)
  const path = join(folder, 'file')
  const loaded: string[] = []
  const load = async (): Promise<void> => {
    loaded.push(readFileSync(path, 'utf8'))
    assert.notEqual(loaded.at(-1), 'bad')
  }
  const poll = followFile('setting', path, load, { error() {} }).begin(null as never)
  const polls = async (count: number): Promise<string> => {
    let outcomes = ''
    while (outcomes.length < count) outcomes += (await Promise.allSettled([poll()]))[0].status === 'fulfilled' ? '.' : '!'
    return outcomes
  }
  for (const [file, outcomes] of Object.entries({ one: '...', two: '...', bad: '.!!', six: '!..' })) {
    writeVolume(folder, { file })
    assert.equal(await polls(3), outcomes)
  }
  writeFileSync(path, 'half')
  await polls(1)
  writeFileSync(path, 'half and the rest')
  await polls(2)
  assert.deepEqual([canFollow(path), canFollow('/dev/null')], [true, false])
  writeVolume(folder, {})
  assert.equal(await polls(2), '!!')
  assert.deepEqual(loaded, ['one', 'two', 'bad', 'six', 'half and the rest'])
})
