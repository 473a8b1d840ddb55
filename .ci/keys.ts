/** The key of a stage stands for all in the work tree that can change its result. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import type { Stage } from './stage.ts'

const isTestFile = (path: string): boolean => /\.(test|slow)\.ts$/.test(path)

/** The files of a work tree at one moment, also those that are not committed. */
export class Tree {
  /** With a `+` if the files differ from it. */
  readonly commit: string
  readonly #clone: string
  /** The hash of each file, as git computes it. */
  readonly #hashes = new Map<string, string>()

  constructor(clone: string) {
    const git = (args: string, input = ''): string =>
      execFileSync('git', args.split(' '), { cwd: clone, input, encoding: 'utf8', maxBuffer: 2 ** 26 })
    this.#clone = clone
    for (const [, hash, path] of git('ls-files -z --stage').matchAll(/\d+ (\w+) \d\t([^\0]+)\0/g)) this.#hashes.set(path!, hash!)
    const changed = Array.from(git('status -z --no-renames --untracked-files=all').matchAll(/.. ([^\0]+)\0/g), ([, path]) => path!)
    for (const path of changed) this.#hashes.delete(path)
    const present = changed.filter(path => existsSync(join(clone, path)))
    const hashes = present.length === 0 ? [] : git('hash-object --stdin-paths', present.join('\n')).split('\n')
    present.forEach((path, at) => this.#hashes.set(path, hashes[at]!))
    this.commit = git('rev-parse --short=8 HEAD').trim() + (changed.length > 0 ? '+' : '')
  }

  /** Leaves out the other test files, and Markdown unless the stage reads it. A stage that names no program of `test/` gets all files. */
  keyOf({ command }: Stage, seed: number): string {
    const named = command.match(/\btest\/(?!support\/)[\w./-]+\.ts\b/g) ?? []
    const own = this.#withImports(named)
    const readsManual = [...own.values()].some(code => /\.md\b|['/]docs\b/.test(code))
    const counts = (path: string): boolean =>
      named.length === 0 || own.has(path) || (!isTestFile(path) && (readsManual || !path.endsWith('.md')))
    const lines = Array.from(this.#hashes, ([path, hash]) => (counts(path) ? `${path} ${hash}\n` : '')).sort()
    return createHash('sha256')
      .update(`${seed}\n${command}\n${lines.join('')}`)
      .digest('hex')
      .slice(0, 16)
  }

  /** Returns the code of these files and of the helpers that they import, without comments. */
  #withImports(paths: readonly string[]): Map<string, string> {
    const found = new Map(paths.map(path => [path, '']))
    for (const path of found.keys()) {
      if (!this.#hashes.has(path)) continue
      const code = readFileSync(join(this.#clone, path), 'utf8').replaceAll(/^\s*(\/\/|\/?\*).*/gm, '')
      found.set(path, code)
      for (const [, relative] of code.matchAll(/'(\.\.?\/[^']+\.ts)'/g)) {
        const next = posix.join(path, '..', relative!)
        if (!found.has(next) && !/^(src|storage|protocol)\//.test(next)) found.set(next, '')
      }
    }
    return found
  }
}
