/** The releases whose programs and stores must keep working, unpacked from the history of this repository into the cache. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { root } from '../support/source-scan.ts'

export interface Release {
  readonly commit: string
  /** The format of its stores: see CHANGELOG.md. */
  readonly format: number
}

export const releases: readonly Release[] = [
  { commit: '79f5c30', format: 1 },
  { commit: 'f4b097e', format: 2 },
  { commit: 'f8bfe548', format: 3 },
  { commit: '96f43f0b', format: 4 },
  { commit: 'c1908370', format: 5 },
  { commit: 'c22eb015', format: 5 },
  { commit: 'b9c9ac30', format: 6 },
  { commit: '993f0877', format: 6 },
  { commit: '3b774a54', format: 6 },
  { commit: '139af8cf', format: 6 },
  { commit: '5bc55c58', format: 6 },
]

export const lastRelease: Release = releases.at(-1)!

/** Those that the tests of this folder check: all, or the one whose commit TEST_RELEASE names. */
export const testedReleases: readonly Release[] = releases.filter(({ commit }) => commit === (process.env['TEST_RELEASE'] ?? commit))
if (testedReleases.length === 0) throw new Error(`TEST_RELEASE must be one of ${releases.map(({ commit }) => commit).join(', ')}`)

/** For `test(name, onlyFor(commit), …)`. */
export function onlyFor(commit: string): { readonly skip: string | false } {
  return { skip: testedReleases.some(release => release.commit === commit) ? false : 'TEST_RELEASE names another release' }
}

/** Returns a checkout of the release with its own dependencies. The first call installs them. */
export function folderOf({ commit }: Release): string {
  const cache = join(process.env['BAYOU_CACHE'] ?? join(homedir(), '.cache', 'bayou'), 'releases')
  const folder = join(cache, commit)
  if (existsSync(folder)) return folder
  mkdirSync(cache, { recursive: true })
  const aside = mkdtempSync(`${folder}-`)
  const archive = execFileSync('git', ['archive', commit], { cwd: root, maxBuffer: 2 ** 28 })
  execFileSync('tar', ['-x'], { cwd: aside, input: archive })
  // Without scripts no second Node is installed. The release runs on this one.
  execFileSync('npm', ['ci', '--omit=dev', '--ignore-scripts', '--loglevel=error'], { cwd: aside })
  renameSync(aside, folder)
  return folder
}

export function programOf(release: Release): string {
  return join(folderOf(release), 'bin', 'bayou.js')
}
