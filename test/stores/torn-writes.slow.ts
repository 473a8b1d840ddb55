/** An interrupted write that a real MinIO has on two of four drives is completed before it counts. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer, request as forward } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { findMinio, startMinio } from '../../scripts/minio.ts'
import { credentials } from '../../scripts/s3-bucket.ts'
import { openS3Store } from '../../storage/objects/s3/s3-store.ts'
import { testEnv } from '../support/env.ts'
import { unless } from '../support/tools.ts'

const skip = unless(findMinio() !== null, 'MinIO is not built: npm run minio -- --build-only')

test('the repetition of a torn write puts it on all drives, and replaces no other object', { skip }, async t => {
  const folder = mkdtempSync(join(tmpdir(), 'bayou-torn-'))
  // Lets the drives share a file system.
  process.env['MINIO_CI_CD'] = 'on'
  const minio = await startMinio({ dir: join(folder, '{1...4}') })
  t.after(() => minio.stop().then(() => rmSync(folder, { recursive: true })))
  let losesReply = false
  let lose = response => response.destroy()
  const proxy = createServer((request, response) => {
    const pass = reply => (losesReply ? lose(response) : reply.pipe(response.writeHead(reply.statusCode, reply.headers)))
    const { method, headers, url } = request
    request.pipe(forward(minio.endpoint + url, { method, headers, agent: false }, pass).on('error', () => response.destroy()))
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const endpoint = `http://127.0.0.1:${proxy.address().port}`
  const store = await openS3Store(minio.bucket, '', testEnv(), { endpoint, credentials, region: 'us-east-1' })
  t.after(() => store.close().then(() => proxy.close()))
  const create = async (text, isLost) => {
    losesReply = isLost
    for (;;) {
      const { kind } = await store.putIfAbsent('key', [Buffer.from(text)])
      if (isLost || kind !== 'unknown') return kind
    }
  }
  const copies = ['1', '2', '3', '4'].map(drive => join(folder, drive, minio.bucket, 'key'))

  while (!copies.every(existsSync)) assert.equal(await create('ours', true), 'unknown')
  for (const copy of copies.slice(2)) rmSync(copy, { recursive: true })
  assert.equal(await create('ours', false), 'created')
  assert.deepEqual(copies.filter(existsSync), copies)

  // A host that shuts down answers 499, whatever has become of the write.
  lose = response => response.writeHead(499, { 'x-amz-request-id': '1' }).end()
  assert.equal(await create('ours', true), 'unknown')
  for (const copy of copies.slice(2)) rmSync(copy, { recursive: true })
  assert.equal(await create('ours', false), 'created')
  assert.deepEqual(copies.filter(existsSync), copies)

  assert.deepEqual([await create('other', true), await create('other', false)], ['unknown', 'exists'])
  assert.equal(Buffer.from(await store.get('key')).toString(), 'ours')
})
