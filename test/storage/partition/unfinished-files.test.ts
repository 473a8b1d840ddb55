import assert from 'node:assert/strict'
import { test } from 'node:test'
import { UnfinishedFiles } from '../../../storage/partition/unfinished-files.ts'

function scene() {
  const [fetched, failing] = [[], new Set()]
  const files = new UnfinishedFiles(async key => {
    fetched.push(key)
    if (failing.delete(key)) throw new Error(`${key} fails`)
    return Buffer.from(key)
  })
  return { files, fetched, failing }
}

test('readers share one fetch of a file, and each owns its bytes', async () => {
  const { files, fetched } = scene()
  const [one, other] = await Promise.all([files.read('a', null, true), files.read('a', null, true)])
  one.fill(0)
  assert.deepEqual([...other, ...(await files.read('a', null, false))], [97, 97])
  files.passed('a')
  await files.read('a', null, false)
  await files.read('a', null, false)
  assert.deepEqual(fetched, ['a', 'a', 'a'])
})

test('a failure is not kept, also that of a file that was fetched ahead', async () => {
  const { files, fetched, failing } = scene()
  failing.add('a').add('b')
  await assert.rejects(files.read('a', 'b', true), /a fails/)
  await files.read('a', 'b', true)
  await files.read('a', 'b', true)
  assert.deepEqual([...(await files.read('b', null, true))], [98])
  assert.deepEqual(fetched, ['a', 'a', 'b', 'b'])
})

test('with more readers than files are kept, none is fetched ahead', async () => {
  const { files, fetched } = scene()
  for (const key of 'abcdeabcde') await files.read(key, `${key}2`, true)
  assert.equal(fetched.join(''), 'abcdeabcde')
})
