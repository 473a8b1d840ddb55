/** The files that swaps replace stay below three times the table plus 16 MB. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { typingOf } from '../../storage/delta/typing.ts'
import { Scene, auto } from './scene.ts'

const names = Array.from('abcdefghijkl')
const noise = (seed: number) => createHash('shake128', { outputLength: 500_000 }).update(String(seed)).digest('base64')

test('of twelve fields that widen one after the other, the last wait and share one swap', () =>
  Scene.run(
    { values: auto, maxMessageBytes: 1_000_000 },
    async scene => {
      for (let n = 0; n < 20; n++)
        await scene.flush(JSON.stringify({ ...Object.fromEntries(names.map(name => [name, n])), text: noise(n) }))
      const { bytes } = scene.snapshot
      for (const name of names) await scene.flush(`{"${name}":0.5}`)
      const swaps = typingOf(scene.snapshot.metadata)!.epoch
      assert.equal(swaps, Math.floor(3 + 16e6 / bytes))
      assert.ok(swaps < names.length - 1)
      assert.match(scene.progress!.problem!, /goes on by itself/)

      await scene.env.clock.sleep(scene.deletedFileRetentionMs + 120_000)
      assert.deepEqual(
        [typingOf(scene.snapshot.metadata)!.epoch, scene.progress!.files, scene.progress!.problem],
        [swaps + 1, 0, undefined],
      )
      for (const [at, name] of names.entries()) assert.equal((await scene.column(name))![20 + at], 0.5)
    },
    scene => (scene.deletedFileRetentionMs = 600_000),
  ))
