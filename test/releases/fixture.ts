/**
 * A fixture is one archive for each release. Its folders `stopped` and `killed` have the same clusters after an orderly stop and after
 * kill -9, and expected.json has what the release itself has read from them. make-fixture.ts makes one, and stores.ts opens them.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import type { Contents } from './contents.ts'
import type { Release } from './releases.ts'

export const ends = ['stopped', 'killed'] as const
export type End = (typeof ends)[number]

export interface Expected {
  readonly main: Contents
  readonly second?: Contents | undefined
  /** What each scene has noted, by its name. A scene that is newer than the fixture is absent. */
  readonly notes: Readonly<Record<string, unknown>>
}

export const fixtureOf = ({ name }: Release): string => join(import.meta.dirname, 'fixtures', `${name}.tar.zst`)

export function pack(release: Release, folder: string, expected: Expected): void {
  writeFileSync(join(folder, 'expected.json'), JSON.stringify(expected, null, 1))
  const anonymous = ['--sort=name', '--owner=0', '--group=0', '--numeric-owner']
  const archive = execFileSync('tar', ['-c', ...anonymous, 'expected.json', ...ends], { cwd: folder, maxBuffer: 2 ** 28 })
  writeFileSync(fixtureOf(release), zstdCompressSync(archive, { params: { [constants.ZSTD_c_compressionLevel]: 19 } }))
}

/** The files get the present time, as those of a copied store do. */
export function unpack(release: Release, folder: string): Expected {
  execFileSync('tar', ['-x', '--touch', '--no-same-owner'], { cwd: folder, input: zstdDecompressSync(readFileSync(fixtureOf(release))) })
  return JSON.parse(readFileSync(join(folder, 'expected.json'), 'utf8')) as Expected
}
