/** The key of a stage stands for all in the work tree that can change its result. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { recordFile } from './record.ts'
import type { Stage } from './stage.ts'

const isTestFile = (path: string): boolean => /\.(test|slow)\.ts$/.test(path)
const isOfManual = (path: string): boolean => path.endsWith('.md') || path.startsWith('docs/')
/** The folder of `test/` that a path is in. The bench counts as a part of `test/bench/`. */
const testFolderOf = (path: string): string | undefined => /^test\/([^/]+)\//.exec(path.replace(/^bench\//, 'test/$&'))?.[1]
/** Every stage can reach these. A helper that is found by a computed path must be in one of them. */
const sharedFolders = ['support', 'runner']
const isProgram = (path: string): boolean => /\.([cm]?[jt]s|sh|py)$/.test(path)

/** Returns the folders of `test/` that the code of a file names, as `test/NAME` or `../NAME`, also in the arguments of `join`. */
function foldersNamed(code: string, file: string): string[] {
  const paths = code.replaceAll("', '", '/').match(/(\btest\/|(\.\.\/)+(test\/)?)[\w-]+/g) ?? []
  const folders = paths.map(path => (path.includes('test/') ? path.replaceAll('../', '') : posix.join(file, '..', path)))
  return [...folders, ...(code.match(/\bbench\b/) ?? [])].flatMap(folder => testFolderOf(`${folder}/`) ?? [])
}

/** The files of a work tree at one moment, also those that are not committed, but without the record. */
export class Tree {
  /** With a `+` if the files differ from it. */
  readonly commit: string
  readonly #clone: string
  /** The hash of each file, as git computes it. */
  readonly #hashes = new Map<string, string>()
  readonly #code = new Map<string, string>()

  constructor(clone: string) {
    const git = (args: string, input = ''): string =>
      execFileSync('git', args.split(' '), { cwd: clone, input, encoding: 'utf8', maxBuffer: 2 ** 26 })
    this.#clone = clone
    for (const [, hash, path] of git('ls-files -z --stage').matchAll(/\d+ (\w+) \d\t([^\0]+)\0/g)) this.#hashes.set(path!, hash!)
    const status = git('status -z --no-renames --untracked-files=all')
    const changed = Array.from(status.matchAll(/.. ([^\0]+)\0/g), ([, path]) => path!).filter(path => path !== recordFile)
    for (const path of [recordFile, ...changed]) this.#hashes.delete(path)
    const present = changed.filter(path => existsSync(join(clone, path)))
    const hashes = present.length === 0 ? [] : git('hash-object --stdin-paths', present.join('\n')).split('\n')
    present.forEach((path, at) => this.#hashes.set(path, hashes[at]!))
    this.commit = git('rev-parse --short=8 HEAD').trim() + (changed.length > 0 ? '+' : '')
  }

  /**
   * Leaves out the other test files, the folders of `test/` that the stage cannot reach, and the manual unless the stage reads it.
   * A stage that names no program of `test/` gets all files.
   */
  keyOf({ command }: Stage, seed: number): string {
    const named = command.match(/\btest\/(?!support\/)[\w./-]+\.ts\b/g) ?? []
    const own = this.#withImports(named)
    const readsManual = [...own].some(path => /\.md\b|['/]docs\b/.test(this.#codeOf(path)))
    const folders = this.#foldersReached(command, own)
    const isApart = (path: string): boolean =>
      isTestFile(path) || !folders.has(testFolderOf(path) ?? 'support') || (!readsManual && isOfManual(path))
    const counts = (path: string): boolean => named.length === 0 || own.has(path) || !isApart(path)
    const lines = Array.from(this.#hashes, ([path, hash]) => (counts(path) ? `${path} ${hash}\n` : '')).sort()
    return createHash('sha256')
      .update(`${seed}\n${command}\n${lines.join('')}`)
      .digest('hex')
      .slice(0, 16)
  }

  /** Returns these files and the helpers that they import. */
  #withImports(paths: readonly string[]): Set<string> {
    const found = new Set(paths)
    for (const path of found) {
      for (const [, relative] of this.#codeOf(path).matchAll(/'(\.\.?\/[^']+\.ts)'/g)) {
        const next = posix.join(path, '..', relative!)
        if (!/^(src|storage|protocol)\//.test(next)) found.add(next)
      }
    }
    return found
  }

  /** A test can start any program of a folder that it names, and that program can name further folders. */
  #foldersReached(command: string, own: ReadonlySet<string>): Set<string> {
    const namedBy = (path: string): string[] => foldersNamed(`${path}\n${this.#codeOf(path)}`, path)
    const found = new Set([...sharedFolders, ...foldersNamed(command, ''), ...[...own].flatMap(namedBy)])
    const helpers = Map.groupBy(
      this.#hashes.keys().filter(path => isProgram(path) && !isTestFile(path)),
      testFolderOf,
    )
    for (const folder of found) {
      for (const path of helpers.get(folder) ?? []) for (const name of namedBy(path)) found.add(name)
    }
    return found
  }

  /** Without comments. */
  #codeOf(path: string): string {
    if (!this.#code.has(path)) {
      const text = this.#hashes.has(path) ? readFileSync(join(this.#clone, path), 'utf8') : ''
      this.#code.set(path, text.replaceAll(/^\s*(\/\/|\/?\*|# ).*/gm, ''))
    }
    return this.#code.get(path)!
  }
}
