/**
 * `npm test`: runs every `*.test.ts`, or those in the folders and files of the arguments. The files of a folder share a process, because
 * loading the broker's code takes longer than the tests of most files.
 */
import { globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join, relative, resolve } from 'node:path'
import { run } from 'node:test'
import { bundleOptions, needsSource } from './bundle/build.ts'
import { report } from './reporter.ts'

const root = join(import.meta.dirname, '..', '..')
const asked = process.argv.length > 2 ? process.argv.slice(2) : [join(root, 'test')]
const files = new Set(asked.flatMap(filesIn))
// The largest folders start first, so that no core is idle at the end.
const folders = [...Map.groupBy([...files].sort(), folderOf)].sort(([, a], [, b]) => b.length - a.length)

// Node's runner starts a process for each file that it is given.
const entries = mkdtempSync(join(tmpdir(), 'bayou-npm-test-'))
const paths = folders.map(([folder, inFolder]) => {
  const path = join(entries, `${folder.replaceAll('/', '-')}.mjs`)
  const runner = JSON.stringify(import.meta.resolve('./shared-process.ts'))
  const choice = needsSource(folder) ? "process.env.TESTS_NEED_SOURCE = '1'" : ''
  writeFileSync(path, `import { runInTurn } from ${runner}\n${choice}\nrunInTurn(${JSON.stringify(folder)}, ${JSON.stringify(inFolder)})\n`)
  return path
})
// All cores are busy, so threads that help the collector only add work.
const heapFlags = ['--single-threaded-gc', '--min-semi-space-size=32']
// Tests also wait, for the disk and for timers.
const concurrency = Math.min(availableParallelism() + 2, 8)
process.chdir(root)
process.env['NODE_COMPILE_CACHE'] ??= join(root, 'node_modules', '.cache', 'test')
// For a few folders, the bundle would cost more than it saves.
if (folders.length > 8) process.env['NODE_OPTIONS'] = await bundleOptions()
const interrupt = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => interrupt.abort())
const execArgv = [...heapFlags, `--import=${import.meta.resolve('../support/whole-report.ts')}`]
for await (const text of report(run({ files: paths, execArgv, concurrency, forceExit: true, signal: interrupt.signal })))
  process.stdout.write(text)
rmSync(entries, { recursive: true })

function filesIn(path: string): string[] {
  const found = globSync(path.endsWith('.test.ts') ? path : join(path, '**', '*.test.ts'), { exclude: ['**/node_modules/**'] })
  if (found.length === 0) {
    console.error(`${path} has no *.test.ts: npm test takes folders and files. For other files and for options, use npx node --test.`)
    process.exit(2)
  }
  return found.map(file => relative(root, resolve(file)))
}

/** Subfolders count with their parent, except for those of the large `test/storage/`. */
function folderOf(file: string): string {
  return /^(test(?:\/storage)?(?:\/[^/]+)?)\//.exec(file)?.[1] ?? 'test'
}
