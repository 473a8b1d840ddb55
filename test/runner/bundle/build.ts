/**
 * Builds the bundle from which tests load the source, because Node takes a millisecond for each module, and a broker has over a thousand.
 * `program.js` has all modules, and runs each when it is first imported. A module's facade exports the same names, and `preload.cjs` sends
 * imports of the source to these facades. So tests, their brokers and the threads of these need no change, and share one copy of a module.
 */
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { isBuiltin } from 'node:module'
import { basename, dirname, isAbsolute, join, relative, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type { Plugin } from 'esbuild'

const root = join(import.meta.dirname, '..', '..', '..')
const bundles = join(root, 'node_modules', '.cache', 'bundles')

/**
 * Packages of many modules that each broker loads, and ES modules whose default export `require` would hide. Tests get their own copy of
 * these.
 */
const bundledPackages = /^(zod|prom-client|fastify|pino|@bufbuild\/protobuf|string-width|cli-truncate)(\/|$)/
/** Fastify loads these only for routes that have schemas, or to inject a request. */
const unusedPackages = /^(@fastify\/(ajv-compiler|fast-json-stringify-compiler)|light-my-request)$/

/** The programs of threads and of helper processes, which no module imports. Each needs a small part of the source, and gets its own bundle. */
const programs = /(-worker|\/container-watch|\/child|\/child\/main)\.ts$/

const edits: Readonly<Record<string, (source: string) => string>> = {
  // These two load modules file by file, for which a bundle has no need.
  'src/runtime/load-in-slices.ts': () => 'export async function loadInSlices() {}',
  'src/runtime/own-imports.ts': () => 'export const loadedModules = new Set()\nexport const withOwnImportsResolved = load => load()',
  // esbuild follows only the global `require`.
  'storage/parquet/library-on-demand.ts': source => source.replace(/^const require = .*/m, ''),
}

/** Tests of what users run: the command, the package and the guides, and how a broker loads its code and sets the flags of V8. */
export function needsSource(path: string): boolean {
  return /^test\/(cli|package|guides|broker\/(first-use|compiled-code)|storage\/compiler-flags)\b/.test(path)
}

let building: Promise<void> | undefined

/** Returns the value of `NODE_OPTIONS` with which a process and its children use the bundle. Builds it if a file has changed. */
export async function bundleOptions(): Promise<string> {
  const modules = matching('{src,storage,protocol}/**/*.ts')
  const hash = createHash('sha256').update(root + process.version)
  for (const file of [...modules, ...matching('test/runner/bundle/*'), 'package-lock.json']) {
    const { size, mtimeMs } = statSync(join(root, file))
    hash.update(`${file} ${size} ${mtimeMs}\n`)
  }
  const folder = join(bundles, hash.digest('hex').slice(0, 16))
  // Stages that start together wait for one build.
  if (!existsSync(folder)) await (building ??= publish(folder, modules).finally(() => (building = undefined)))
  return `${process.env['NODE_OPTIONS'] ?? ''} --require=${JSON.stringify(join(folder, 'preload.cjs'))}`.trim()
}

function matching(pattern: string): string[] {
  return globSync(pattern, { cwd: root })
    .map(file => file.replaceAll(sep, '/'))
    .sort()
}

async function publish(folder: string, modules: readonly string[]): Promise<void> {
  mkdirSync(bundles, { recursive: true })
  // Another run may still use a recent one.
  for (const old of readdirSync(bundles).map(name => join(bundles, name)))
    if (Date.now() - statSync(old).mtimeMs > 12 * 3_600_000) rmSync(old, { recursive: true, force: true })
  const draft = mkdtempSync(join(bundles, 'draft-'))
  // Some tests run a broker as another user.
  chmodSync(draft, 0o755)
  for (const [name, text] of await filesOf(modules)) {
    mkdirSync(dirname(join(draft, name)), { recursive: true })
    writeFileSync(join(draft, name), text)
  }
  const warmUp = ['--require', join(draft, 'preload.cjs'), join(import.meta.dirname, 'warm-up.ts')]
  await promisify(execFile)(process.execPath, warmUp, { env: {} })
  if (existsSync(folder)) rmSync(draft, { recursive: true })
  else renameSync(draft, folder)
}

async function filesOf(modules: readonly string[]): Promise<Map<string, string | Buffer>> {
  const { build } = await import('esbuild')
  const common = {
    absWorkingDir: root,
    outbase: root,
    outdir: root,
    format: 'esm',
    platform: 'node',
    write: false,
    logLevel: 'error',
  } as const
  const bundled = { ...common, bundle: true, minifyWhitespace: true, lineLimit: 200, plugins: [editedSources(modules), packages] }
  const { own = [], shared = [] } = Object.groupBy(modules, file => (programs.test(file) ? 'own' : 'shared'))
  const contents = `register({ ${shared.map(file => `'${file}': () => import('./${file}')`).join()} })`
  const [all] = (await build({ ...bundled, stdin: { contents, resolveDir: root } })).outputFiles
  const files = new Map<string, string | Buffer>([
    ['program.js', asLatin1(`(function (register, require) { 'use strict'; ${all!.text} })`)],
    ['preload.cjs', readFileSync(join(import.meta.dirname, 'preload.cjs'))],
  ])
  const { metafile } = await build({ ...common, entryPoints: shared, metafile: true })
  for (const { entryPoint, exports } of Object.values(metafile.outputs))
    files.set(`${entryPoint}.mjs`, `export const { ${exports.join()} } = await process[Symbol.for('bundle')].load('${entryPoint}')`)
  const banner = { js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);" }
  const { outputFiles } = await build({ ...bundled, entryPoints: own, banner, outExtension: { '.js': '.ts.mjs' } })
  for (const { path, text } of outputFiles) files.set(relative(root, path), text)
  return files
}

/** V8 takes such a text without a copy. esbuild escapes other characters, except in regular expressions and raw strings. */
function asLatin1(code: string): Buffer {
  return Buffer.from(
    code.replaceAll(/[\u0100-\uffff]/g, unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
    'latin1',
  )
}

/** A module keeps its `import.meta.url`, from which it finds files and the programs of its threads. */
function editedSources(modules: readonly string[]): Plugin {
  const edited = new Map<string, string>()
  for (const file of modules) {
    const path = join(root, file)
    const source = readFileSync(path, 'utf8')
    const text = (edits[file]?.(source) ?? source).replaceAll('import.meta.url', JSON.stringify(pathToFileURL(path).href))
    if (text !== source) edited.set(path, text)
  }
  // A call for each module would double the time of a build.
  const filter = new RegExp(Array.from(edited.keys(), path => `${basename(path)}$`).join('|'))
  return {
    name: 'sources',
    setup: build => build.onLoad({ filter }, ({ path }) => (edited.has(path) ? { loader: 'ts', contents: edited.get(path)! } : null)),
  }
}

/** Other packages are loaded when their importer runs, from the file that an `import` would take. */
const packages: Plugin = {
  name: 'packages',
  setup(build) {
    build.onResolve({ filter: /^[^.]/ }, ({ path, kind, importer }) => {
      if (kind === 'require-call' && (isBuiltin(path) || isAbsolute(path) || unusedPackages.test(path))) return { path, external: true }
      const isBundled = bundledPackages.test(path) || (importer.includes('node_modules') && !isBuiltin(path))
      return isBundled ? undefined : { path, namespace: 'package' }
    })
    build.onLoad({ filter: /^/, namespace: 'package' }, ({ path }) => ({
      contents: `module.exports = require(${JSON.stringify(isBuiltin(path) ? path : fileURLToPath(import.meta.resolve(path)))})`,
    }))
  },
}
