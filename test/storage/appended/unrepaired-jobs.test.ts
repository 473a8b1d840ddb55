/** Jobs of other programs that follow each other faster than Bayou repairs them. The table is right afterwards, or the status says why not. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deletionVectorFile, deletionVectorOf, foreign } from '../delta/support.ts'
import { location } from './other-program.ts'
import type { Job, Row } from './other-program.ts'
import { Scene, placesOf } from './scene.ts'

const rows = (...ids: string[]): Row[] => ids.map(id => ({ id, partition: 0 }))
const run = (job: Job): ReturnType<Job> => job()

function simulated(name: string, body: (scene: Scene) => Promise<void>): void {
  test(name, () => Scene.run(1, {}, body))
}

async function whileDown(scene: Scene, jobs: () => Promise<unknown>, hasCheckpoint = false): Promise<void> {
  scene.process.kill()
  await jobs()
  if (hasCheckpoint) await scene.other.checkpoint()
  await scene.start()
  await scene.pass(3000)
}

simulated('a MERGE rewrites the rows that an OPTIMIZE has repeated', async scene => {
  await scene.broker.produce(scene.topic, ['ours'])
  await scene.pass(500)
  await scene.other.append(rows('a'))
  const optimize = await scene.other.optimize()
  await scene.pass(2000)
  await whileDown(scene, () => optimize().then(() => scene.other.merge('ours', 'key', []).then(run)))
  assert.equal((await scene.other.rows()).filter(({ id }) => id === 'a').length, 2)
  assert.match(scene.incidents.join(), /^another program has rewritten repeated rows before their repair/)
})

simulated('an OPTIMIZE takes the rows that an overwrite has missed', async scene => {
  await scene.other.append(rows('old'))
  const overwrite = await scene.other.overwrite(rows('new'))
  await scene.pass(2000)
  await whileDown(scene, () => overwrite().then(() => scene.other.optimize().then(run)))
  assert.match(scene.incidents.join(), /^rows that another program has deleted are still in the table/)
})

simulated('a checkpoint hides a DELETE that has missed a hand-over and has left no file', async scene => {
  await scene.other.append(rows('old'))
  const deletion = await scene.other.deleteAll()
  await scene.pass(2000)
  await whileDown(scene, deletion, true)
  await scene.check([])
  assert.deepEqual(scene.incidents, [])
})

simulated('a RESTORE undoes an OPTIMIZE of rows that had no offsets', async scene => {
  let version = 0
  await whileDown(scene, async () => {
    version = await scene.other.append(rows('a'))
    await scene.other.optimize().then(run)
  })
  assert.deepEqual([placesOf(scene.consumed), scene.incidents], [['a 0/0'], []])
  await scene.other.restore(version).then(run)
  await scene.pass(3000)
  assert.match(scene.incidents.join(), /^a RESTORE has brought back appended rows whose offsets cannot be found/)
})

for (const [job, hasCheckpoint] of [
  ['a MERGE', false],
  ['a MERGE', true],
  ['an OPTIMIZE', true],
] as const) {
  simulated(`${job} rewrites rows with offsets of another topic; behind a checkpoint: ${hasCheckpoint}`, async scene => {
    await scene.broker.produce(scene.topic, ['ours'])
    await scene.pass(500)
    const jobs = async (): Promise<void> => {
      await scene.other.append([{ id: 'a', partition: 0, offset: 0 }])
      await (job === 'a MERGE' ? scene.other.merge('a', 'key', []) : scene.other.optimize()).then(run)
    }
    await whileDown(scene, jobs, hasCheckpoint)
    assert.match(scene.incidents.join(), /^another program has rewritten appended rows that had offsets of their own/)
  })
}

simulated('the repair of an OPTIMIZE keeps a deletion vector from before a checkpoint', async scene => {
  const { other, store } = scene
  const files = async () => (await other.versions()).at(-1)!.files
  const commit = async (actions, operation) => foreign(store, (await other.versions()).length, actions, operation)
  await scene.broker.produce(scene.topic, ['ours', 'secret'])
  await scene.pass(500)
  const [file] = await files()
  const vector = deletionVectorOf([1])
  await store.put(`${location}/deletion_vector_00000000-0000-0000-0000-000000000000.bin`, [deletionVectorFile(vector)])
  const deletionVector = { storageType: 'u', pathOrInlineDv: '0'.repeat(20), offset: 1, sizeInBytes: vector.length, cardinality: 1 }
  await commit({ adds: [{ ...file, deletionVector }], removes: [{ path: file.path, dataChange: true }] }, 'DELETE')
  await other.append(rows('a', 'b'))
  const read = await files()
  const add = await other.write(
    (await other.rows(read)).filter(({ id }) => id !== 'secret'),
    false,
  )
  const removes = read.map(one => ({ path: one.path, deletionVector: one.deletionVector, dataChange: false }))
  await scene.pass(2000)
  await whileDown(scene, () => commit({ adds: [add], removes }, 'OPTIMIZE'), true)
  assert.deepEqual((await files()).find(({ path }) => path === file.path)?.deletionVector, deletionVector)
  assert.deepEqual((await scene.readAll()).map(({ id }) => id).sort(), ['a', 'b', 'ours'])
})
