/** Checks what the credentials for a table can do in a real bucket. */
import assert from 'node:assert/strict'
import type { S3 } from '@aws-sdk/client-s3'

/**
 * Asserts that `reader` can read and list the table at `location`, is refused every other object of the bucket, and can change nothing.
 * `owner` has all rights. Returns the contents of the table's objects, and the keys of the others.
 */
export async function assertConfined(reader: S3, owner: S3, location: string): Promise<{ contents: string[]; refused: string[] }> {
  const { host: Bucket, pathname } = new URL(location)
  const folder = pathname.slice(1)
  const list = async (client: S3, Prefix: string): Promise<string[]> =>
    ((await client.listObjectsV2({ Bucket, Prefix })).Contents ?? []).map(({ Key }) => Key!)
  const isDenied = (request: Promise<unknown>, what: string): Promise<void> => assert.rejects(request, { name: 'AccessDenied' }, what)

  const own = await list(reader, `${folder}/`)
  const Key = own.find(key => key.endsWith('.parquet')) ?? assert.fail(`${location} has no data file`)
  const contents = await Promise.all(own.map(async key => await (await reader.getObject({ Bucket, Key: key })).Body!.transformToString()))

  const refused = (await list(owner, '')).filter(key => !key.startsWith(`${folder}/`))
  for (const key of refused) await isDenied(reader.getObject({ Bucket, Key: key }), `GET ${key}`)
  const otherFolders = refused.flatMap(key => [1, 2, 3].map(depth => `${key.split('/', depth).join('/')}/`))
  for (const prefix of new Set(['', folder, ...otherFolders])) await isDenied(list(reader, prefix), `LIST ${prefix}`)

  for (const key of [Key, `${folder}/new`, refused[0]!]) {
    await isDenied(reader.putObject({ Bucket, Key: key, Body: 'x' }), `PUT ${key}`)
    await isDenied(reader.createMultipartUpload({ Bucket, Key: key }), `upload to ${key}`)
    await isDenied(reader.deleteObject({ Bucket, Key: key }), `DELETE ${key}`)
  }
  await isDenied(reader.copyObject({ Bucket, Key: `${folder}/copy`, CopySource: `${Bucket}/${Key}` }), 'a copy')
  const { Errors } = await reader.deleteObjects({ Bucket, Delete: { Objects: [{ Key }] } })
  assert.partialDeepStrictEqual(Errors, [{ Key, Code: 'AccessDenied' }])
  return { contents, refused }
}
