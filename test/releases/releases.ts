/** The releases. The stores of all are in fixtures/. A program that a test runs is unpacked from the history into the cache. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { root } from '../support/source-scan.ts'

export interface Release {
  /** Its version, or its commit if it had none of its own. */
  readonly name: string
  readonly commit: string
}

export const releases: readonly Release[] = [
  { name: '79f5c30', commit: '79f5c30' },
  { name: 'f4b097e', commit: 'f4b097e' },
  { name: '0.2.0', commit: 'f8bfe548' },
  { name: '0.3.0', commit: '96f43f0b' },
  { name: '0.4.0', commit: 'c1908370' },
  { name: '0.5.0', commit: 'c22eb015' },
  { name: '0.6.0', commit: 'b9c9ac30' },
  { name: '0.7.0', commit: '993f0877' },
  { name: '0.8.0', commit: '3b774a54' },
  { name: '0.9.0', commit: '139af8cf' },
  { name: '0.10.0', commit: '5bc55c58' },
  { name: '0.11.0', commit: 'd49f18d6' },
]

export const lastRelease: Release = releases.at(-1)!

export function releaseNamed(name: string): Release {
  const found = releases.find(release => release.name === name)
  if (found === undefined) throw new Error(`${name} is none of the releases ${releases.map(release => release.name).join(', ')}`)
  return found
}

/** Whether a release is the one of this name, or a later one. */
export function isSince(release: Release, name: string): boolean {
  return releases.indexOf(release) >= releases.indexOf(releaseNamed(name))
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
  // Another test may have installed it meanwhile.
  if (existsSync(folder)) rmSync(aside, { recursive: true })
  else renameSync(aside, folder)
  return folder
}

export function programOf(release: Release): string {
  return join(folderOf(release), 'bin', 'bayou.js')
}
