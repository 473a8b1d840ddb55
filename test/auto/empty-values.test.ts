/** `[]` and `{}` are empty in their column, also if they came before the field had one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { typingOf } from '../../storage/delta/typing.ts'
import { levelsIn } from '../storage/values/support.ts'
import { Scene, auto } from './scene.ts'

const firstPath = (scene: Scene) => scene.snapshot.files(0)[0]!.path

// The definition level counts the steps of the leaf's path that exist.
for (const [empty, full, leaf, level] of [
  ['{"id":1,"errors":[]}', '{"id":2,"errors":["late"]}', 'errors.(list).element', 1],
  ['{"id":1,"tags":{}}', '{"id":2,"tags":{"a":1}}', 'tags.a', 1],
  ['{"id":1,"job":{"errors":[]}}', '{"id":2,"job":{"errors":[1]}}', 'job.errors.(list).element', 2],
  ['{"jobs":[{"id":1,"errors":[]}]}', '{"jobs":[{"id":2,"errors":[1]}]}', 'jobs.(list).element.errors.(list).element', 4],
] as const)
  test(`${empty} is backfilled when its column appears, and no sooner`, () =>
    Scene.run({ values: auto }, async scene => {
      await scene.flush(empty)
      const before = firstPath(scene)
      await scene.flush('{"other":1}')
      assert.equal(firstPath(scene), before)
      await scene.flush(full)
      assert.deepEqual(levelsIn((await scene.files())[0]!)[leaf], [level])
      assert.deepEqual([scene.progress?.files, typingOf(scene.snapshot.metadata)?.isComplete], [0, true])
    }))

test('the Delta log does not name a field that was only empty, and has no such mark while the cluster may roll back', async () => {
  for (const mayRollBack of [false, true])
    await Scene.run({ values: { ...auto, mayRollBack } }, async scene => {
      await scene.flush('{"id":1,"redfox":[]}')
      const marks = scene.snapshot.files(0)[0]!.marks!
      assert.deepEqual([marks.includes('empty:'), marks.includes('redfox')], [!mayRollBack, false])
    })
})
