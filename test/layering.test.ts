/**
 * Rules that the compiler does not check: which files may import which, where clocks, timers, randomness and the environment may be used,
 * and what the tracked files may contain.
 *
 * Layers: protocol/ imports none of our other folders; storage/ imports itself and protocol/records/; src/ imports both; nothing that ships
 * imports test/ or bench/. tsconfig.protocol.json and tsconfig.storage.json draw the same borders (`npm run typecheck`).
 *
 * Stages of storage/ and of src/: a later stage may import an earlier one, never the reverse, and the folders of one stage do not import
 * each other. This includes types: a type that two stages share is in the earlier one (storage/types.ts, storage/partition/types.ts).
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { basename, join } from 'node:path'
import { describe, it } from 'node:test'
import { linesWith, root, scanSource, sourceFiles } from './support/source-scan.ts'
import type { Import, SourceFile } from './support/source-scan.ts'

const protocol = sourceFiles('protocol')
const storage = sourceFiles('storage')
const src = sourceFiles('src')
const shipped = [...protocol, ...storage, ...src]
const everything = [...shipped, ...['test', 'bench', 'scripts', 'examples'].flatMap(sourceFiles)]

/** The stages of storage/, first to last. Files directly in storage/ and in tasks/, threads/ and json/ come before all of them. */
const storageStages: readonly (readonly string[])[] = [
  ['values', 'old-formats'],
  ['objects', 'parquet'],
  ['log'],
  ['lane', 'delta', 'schemas'],
  ['current'],
  ['partition', 'journal', 'iceberg'],
  ['flush', 'attached', 'link'],
  ['maintenance'],
  ['appended', 'erasure'],
  ['shard'],
  ['recovery'],
  ['engine', 'backup'],
  ['cluster'],
]

/** The stages of src/, first to last, with the files that lie directly in it. */
const srcStages: readonly (readonly string[])[] = [
  ['config', 'patterns'],
  ['logging', 'cost'],
  ['runtime', 'security'],
  ['quotas', 'contract'],
  ['callers', 'display'],
  ['internal-topics'],
  ['metadata'],
  ['topics'],
  ['resource-configs', 'declarations'],
  ['cluster', 'telemetry', 'server'],
  ['client'],
  ['peers'],
  ['groups', 'fetch'],
  ['transactions', 'share'],
  ['lag'],
  ['metrics'],
  ['link'],
  ['produce'],
  ['api'],
  ['front', 'backup', 'sql'],
  ['calls', 'views', 'current'],
  ['derive'],
  ['apply', 'http'],
  ['doctor'],
  ['http/api'],
  ['http/registry', 'http/catalog'],
  ['publishing'],
  ['wiring'],
  ['broker.ts'],
  ['start'],
  ['cli'],
  ['main.ts'],
]

/** The table of the Parquet threads' jobs loads the code of each job, which lies with the feature whose rules it has. */
const JOB_TABLE = 'storage/parquet/parquet-jobs.ts'
const jobsOfLaterStages: ReadonlySet<string> = new Set(['storage/erasure/find-rows.ts', 'storage/erasure/hidden-rows.ts'])

/** Packages that one folder keeps to itself. */
const homes: readonly { readonly package: RegExp; readonly home: RegExp; readonly reason: string }[] = [
  { package: /^@aws-sdk\/client-glue$/, home: /^src\/publishing\/glue\.ts$/, reason: 'it is loaded only for Glue' },
  {
    package: /^@aws-sdk\/client-sts$/,
    home: /^storage\/objects\/s3\/token-service\.ts$/,
    reason: 'it is loaded only for credentials of tables',
  },
  {
    package: /^(@aws-sdk\/|@smithy\/)/,
    home: /^storage\/objects\/s3\//,
    reason: 'the S3 client belongs to storage/objects/s3/',
  },
  { package: /^google-auth-library/, home: /^storage\/objects\/gcs\/credentials\.ts$/, reason: 'it is loaded only for GCS' },
  { package: /^@azure\//, home: /^storage\/objects\/azure\/credentials\.ts$/, reason: 'it is loaded only for Azure' },
  { package: /^@duckdb\//, home: /^src\/sql\/child\//, reason: 'DuckDB is loaded only in the process of a query' },
  { package: /^parquet-wasm/, home: /^storage\/parquet\//, reason: 'the Parquet library belongs to storage/parquet/' },
  {
    package: /^(@node-rs\/crc32|snappy|lz4-napi)$/,
    home: /^protocol\/records\//,
    reason: 'checksums and codecs belong to protocol/records/',
  },
  { package: /^(fastify|@fastify\/)/, home: /^src\/http\/http-server\.ts$/, reason: 'every route passes the gate' },
]

/** The world, which code below src/ gets as an argument (storage/env.ts). */
const world: readonly { readonly name: string; readonly pattern: RegExp }[] = [
  { name: 'Date.now', pattern: /\bDate\s*\.\s*now\b/ },
  { name: 'the time of day', pattern: /\bnew\s+Date\s*(?:\(\s*\)|(?!\s*\())/ },
  { name: 'performance', pattern: /\bperformance\s*\.\s*\w/ },
  { name: 'process.hrtime', pattern: /\bprocess\s*\.\s*(?:hrtime|uptime)\b/ },
  { name: 'process.env', pattern: /\bprocess\s*\.\s*env\b/ },
  { name: 'Math.random', pattern: /\bMath\s*\.\s*random\b/ },
  { name: 'a random id or random bytes', pattern: /\b(?:randomUUID|randomBytes|randomInt|randomFill|randomFillSync|getRandomValues)\b/ },
  { name: 'a timer', pattern: /(?<![\w.])(?:setTimeout|setInterval|setImmediate)\b/ },
]
const worldModules = /^(?:node:)?(?:timers|timers\/promises|perf_hooks)$/

/** Files below src/ that may touch the world after all, each with the reason. */
const worldExempt: ReadonlyMap<string, string> = new Map([
  [
    'storage/parquet/threads/parquet-worker.ts',
    'the program of a thread, which takes turns of its own event loop; simulations do the same work inline',
  ],
  ['storage/threads/end-thread.ts', 'waits for a real thread; simulations have none'],
])

describe('layering', () => {
  it('finds the sources', () => {
    assert.ok(protocol.length > 20 && storage.length > 40 && src.length > 20, 'too few files: the scan is broken')
    const imports = shipped.flatMap(file => file.imports)
    assert.ok(imports.length > 300, `${imports.length} imports: the scan is broken`)
  })

  it('imports name a file that exists', () => {
    const missing = violations(everything, (_, { file }) => file !== null && !existsSync(join(root, file)) && 'there is no such file')
    assert.deepEqual(missing, [])
  })

  it('protocol/ imports nothing of ours', () => {
    assert.deepEqual(
      violations(protocol, (_, { file }) => file !== null && !file.startsWith('protocol/') && 'leaves protocol/'),
      [],
    )
  })

  it('protocol/records/ imports only itself', () => {
    const records = protocol.filter(file => file.path.startsWith('protocol/records/'))
    assert.deepEqual(
      violations(records, (_, { file }) => file !== null && !file.startsWith('protocol/records/') && 'leaves records/'),
      [],
    )
  })

  it('storage/ imports itself and protocol/records/ alone', () => {
    const allowed = /^(?:storage|protocol\/records)\//
    assert.deepEqual(
      violations(storage, (_, { file }) => file !== null && !allowed.test(file) && 'leaves storage/'),
      [],
    )
  })

  it('the stages of storage/ and src/ import earlier stages alone', () => {
    assert.deepEqual(violations([...storage, ...src], stageProblem), [])
  })

  it('every folder of storage/ and every place in src/ has a stage', () => {
    const places = new Set([...storage, ...src].map(file => placeOf(file.path)))
    assert.deepEqual(
      [...places].filter(place => place !== 'storage/' && stageOf(place) === -1),
      [],
    )
  })

  it('no file imports itself by way of others', () => {
    assert.deepEqual(importCircles(shipped), [])
  })

  it('nothing that ships imports tests, benchmarks, scripts or examples', () => {
    assert.deepEqual(
      violations(shipped, (_, { file }) => file !== null && !/^(?:protocol|storage|src)\//.test(file) && 'does not ship'),
      [],
    )
  })

  it('packages stay in their homes', () => {
    assert.deepEqual(violations(shipped, homeProblem), [])
  })

  it('jobs of maintenance and erasure leave writing and committing data files to the rewriter', () => {
    const writes = /(?<!#)\b(?:writeFile|writeChangedRows|commitFiles|settleFiles|removalOf)\b|\.(?:mergeBy\w+|mergeShared|backfill)\(/
    const jobs = storage.filter(({ path }) => /^storage\/maintenance\/(?!rewriter\/|rewriting\.ts)/.test(path))
    const erasure = storage.filter(({ path }) => path === 'storage/erasure/rows.ts')
    assert.ok(jobs.length > 10 && erasure.length === 1)
    const found = (files, pattern) => files.flatMap(file => linesWith(file, pattern).map(line => `${file.path}:${line}`))
    // A commit without files only changes properties, so it needs no rewriter.
    assert.deepEqual([...found([...jobs, ...erasure], writes), ...found(jobs, /\.commit\((?!.*adds: \[\], removes: \[\])/)], [])
  })

  it('only the caller of the gate asks the authorizer for an HTTP request', () => {
    const servesCallers = /^src\/(?:http|callers|calls|display|views|derive|apply)\//
    const asking = src.filter(
      file => servesCallers.test(file.path) && linesWith(file, /\.authorizer\b|\baccessOf\b|\{[^}]*\bauthorizer\b[^}]*\}/).length > 0,
    )
    assert.deepEqual(
      asking.map(({ path }) => path),
      ['src/callers/caller.ts'],
    )
  })

  it('packages that ship are dependencies, and every dependency is used', () => {
    const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Record<string, Record<string, string>>
    const dependencies = { ...manifest['dependencies'], ...manifest['optionalDependencies'] }
    const imported = new Set(shipped.flatMap(file => file.imports).flatMap(found => packageOf(found.specifier) ?? []))
    assert.deepEqual(
      [...imported].filter(name => !(name in dependencies)),
      [],
      'imported, but no dependency',
    )
    // `node` is the runtime; pino loads pino-pretty by its name.
    const named = new Set(['node', 'pino-pretty'])
    assert.deepEqual(
      Object.keys(dependencies).filter(name => !imported.has(name) && !named.has(name)),
      [],
      'a dependency that nothing imports',
    )
  })
})

describe('the world as an argument', () => {
  it('no clock, randomness, timer or environment below src/', () => {
    const found: string[] = []
    for (const file of [...protocol, ...storage]) {
      if (worldExempt.has(file.path)) continue
      for (const { name, pattern } of world) found.push(...linesWith(file, pattern).map(line => `${file.path}:${line} touches ${name}`))
      found.push(...violations([file], (_, { specifier }) => worldModules.test(specifier) && 'brings timers or clocks'))
    }
    assert.deepEqual(found, [])
  })

  it('exemptions are still needed', () => {
    const idle = [...worldExempt.keys()].filter(path => {
      const file = [...protocol, ...storage].find(candidate => candidate.path === path)
      return file === undefined || !world.some(({ pattern }) => linesWith(file, pattern).length > 0)
    })
    assert.deepEqual(idle, [])
  })
})

describe('style', () => {
  const rules: readonly { readonly name: string; readonly pattern: RegExp }[] = [
    { name: 'any', pattern: /(?<=[:<|&,(=]\s*|\bas\s+|\bextends\s+|\bis\s+)any\b(?!\s*[:(])/ },
    { name: 'a default export', pattern: /\bexport\s+default\b|\bas\s+default\b(?=[\s,}])/ },
    { name: 'an enum', pattern: /(?<![\w.$])enum\s+[A-Za-z_$][\w$]*\s*\{/ },
    { name: 'a namespace', pattern: /(?:^|\n)\s*(?:export\s+)?(?:declare\s+)?namespace\s+[A-Za-z_$]/ },
    { name: 'a barrel', pattern: /\bexport\s*\*/ },
    { name: 'the keyword private', pattern: /(?<![\w.$#])private\s+(?!constructor\b)[A-Za-z_$]/ },
  ]
  for (const { name, pattern } of rules) {
    it(`no file has ${name}`, () => {
      assert.deepEqual(
        everything.flatMap(file => linesWith(file, pattern).map(line => `${file.path}:${line}`)),
        [],
      )
    })
  }

  it('files are named in kebab-case', () => {
    assert.deepEqual(
      everything.map(file => file.path).filter(path => !/^[a-z0-9]+(?:[-.][a-z0-9]+)*\.ts$/.test(basename(path))),
      [],
    )
  })
})

describe('tracked files', () => {
  const tracked = trackedFiles()
  const skip = tracked === null ? 'not a git checkout' : false
  const patterns: readonly RegExp[] = [
    /(?<![\w.])\/(?:home|Users)\/[a-z][\w.-]*\//,
    /(?<![\w.])\/root\/\S/,
    /\bregistry\.(?:npmjs|yarnpkg|npmmirror|hub|terraform)\.\w+/,
    /\/\/[\w.-]*\b(?:artifactory|nexus|registry|mirrors?|jfrog)\b[\w-]*\.[\w.-]+/i,
    /\b(?:files\.pythonhosted|pypi)\.org\/(?:simple|packages)/,
    /\b(?:npm\.pkg\.github\.com|repo1?\.maven\.(?:org|apache\.org)|proxy\.golang\.org)\b/,
    /\b(?:docker\.io|ghcr\.io|quay\.io|gcr\.io|mcr\.microsoft\.com|public\.ecr\.aws)\//,
  ]

  it('name no folder of somebody and no registry', { skip }, () => {
    const found: string[] = []
    // A checkout in a folder as common as /app says nothing.
    const places = [homedir(), root].filter(place => place.split(/[\\/]/).length > 2)
    for (const path of tracked ?? []) {
      if (path === 'test/layering.test.ts' || !isText(path) || !existsSync(join(root, path)) || !statSync(join(root, path)).isFile())
        continue
      const lines = readFileSync(join(root, path), 'utf8').split('\n')
      lines.forEach((line, index) => {
        if (patterns.some(pattern => pattern.test(line)) || places.some(place => line.includes(place))) {
          found.push(`${path}:${index + 1} ${line.trim().slice(0, 120)}`)
        }
      })
    }
    assert.deepEqual(found, [])
  })

  it('every dependency has its line in docs/internals/adr/0002-dependencies.md', () => {
    const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Record<
      'dependencies' | 'optionalDependencies' | 'devDependencies',
      Record<string, string>
    >
    const text = readFileSync(join(root, 'docs', 'internals', 'adr', '0002-dependencies.md'), 'utf8')
    const names = Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies, ...manifest.devDependencies })
    assert.deepEqual(
      names.filter(name => !text.includes(`\`${name}\``)),
      [],
    )
  })
})

describe('the scan itself', () => {
  it('sees every form of import', () => {
    const { imports } = scan(
      [
        "import { a, type B } from './b.ts'",
        "import type { C } from '../c.ts'",
        "import { type D, type E } from '../../protocol/records/d.ts'",
        "import * as fs from 'node:fs'",
        "import './side-effect.ts'",
        "export { f } from './f.ts'",
        "export type * from './g.ts'",
        'import {\n  h,\n} from "./h.ts"',
        "const late = await import('./late.ts')",
        "new Worker(new URL('./worker.ts', import.meta.url))",
      ].join('\n'),
    )
    assert.deepEqual(
      imports.map(({ file, specifier, typeOnly, line }) => [file ?? specifier, typeOnly, line]),
      [
        ['storage/lane/b.ts', false, 1],
        ['storage/c.ts', true, 2],
        ['protocol/records/d.ts', true, 3],
        ['node:fs', false, 4],
        ['storage/lane/side-effect.ts', false, 5],
        ['storage/lane/f.ts', false, 6],
        ['storage/lane/g.ts', true, 7],
        ['storage/lane/h.ts', false, 10],
        ['storage/lane/late.ts', false, 11],
        ['storage/lane/worker.ts', false, 12],
      ],
    )
  })

  it('takes no prose for code and no code for prose', () => {
    const text =
      "// import x from './x.ts'; Date.now()\nconst a = 'import y from \"./y.ts\"'\nconst b = `Date.now ${Date.now()} ${`${1}`} Date.now`\n"
    const file = scan(`${text}const c = /[/'"]/.test(a) ? 6 / 2 / 3 : "/* no"\nconst d = Math.random()\n/* Math.random */`)
    assert.deepEqual(file.imports, [])
    assert.deepEqual(linesWith(file, /Date\.now/), [3])
    assert.deepEqual(linesWith(file, /Math\.random/), [5])
  })

  it('knows a broken rule when it sees one', () => {
    const bad = scan("import { Journal } from '../journal/journal.ts'\nimport { Engine } from '../engine/engine.ts'\n")
    assert.equal(violations([bad], stageProblem).length, 2)
    const good = scan("import { createOnce } from '../log/create-once.ts'\nimport { digits20 } from '../paths.ts'\n")
    assert.deepEqual(violations([good], stageProblem), [])
    const sibling = scan("import { DeltaTable } from '../delta/table.ts'\n")
    assert.equal(violations([sibling], stageProblem).length, 1)
  })
})

/** As if it were a file of storage/lane/. */
function scan(text: string): SourceFile {
  return scanSource('storage/lane/a.ts', text)
}

/** `path:line imports what: why`, for each import in which `problem` sees one. */
function violations(files: readonly SourceFile[], problem: (file: SourceFile, found: Import) => string | false): readonly string[] {
  return files.flatMap(file =>
    file.imports.flatMap(found => {
      const why = problem(file, found)
      return why === false ? [] : [`${file.path}:${found.line} imports ${found.specifier}: ${why}`]
    }),
  )
}

function stageProblem(file: SourceFile, found: Import): string | false {
  if (found.file === null || (file.path === JOB_TABLE && jobsOfLaterStages.has(found.file))) return false
  const from = placeOf(file.path)
  const to = placeOf(found.file)
  if (layerOf(from) !== layerOf(to) || from === to || stageOf(to) < stageOf(from)) return false
  return `${from} may not import ${to}`
}

function homeProblem(file: SourceFile, { specifier }: Import): string | false {
  const home = homes.find(candidate => candidate.package.test(specifier))
  return home !== undefined && !home.home.test(file.path) && home.reason
}

/** `storage/lane` for a file in that folder, `src/broker.ts` for one directly in src/, `storage/` for the foundation of storage/. */
function placeOf(path: string): string {
  const [layer = '', name = '', ...rest] = path.split('/')
  const service = /^src\/http\/(?:api|registry|catalog)(?=\/)/.exec(path)
  if (service !== null) return service[0]
  return layer === 'storage' && (rest.length === 0 || ['tasks', 'threads', 'json'].includes(name)) ? 'storage/' : `${layer}/${name}`
}

function layerOf(place: string): string {
  return place.slice(0, place.indexOf('/'))
}

/** Position in the order of its layer; -1 for the foundation of storage/ (and for a place that has no stage yet). */
function stageOf(place: string): number {
  const layer = layerOf(place)
  const name = place.slice(layer.length + 1)
  return (layer === 'src' ? srcStages : storageStages).findIndex(stage => stage.includes(name))
}

/** Each circle of imports once, as `a.ts > b.ts > a.ts`; imports of types count. The program of a thread is started, not imported. */
function importCircles(files: readonly SourceFile[]): readonly string[] {
  const importsOf = new Map(
    files.map(({ path, imports }) => [path, imports.flatMap(({ file }) => (file === null || file.endsWith('-worker.ts') ? [] : file))]),
  )
  const circles: string[] = []
  const done = new Set<string>()
  const visit = (path: string, trail: readonly string[]): void => {
    const at = trail.indexOf(path)
    if (at !== -1) circles.push([...trail.slice(at), path].join(' > '))
    if (at !== -1 || done.has(path)) return
    for (const target of importsOf.get(path) ?? []) visit(target, [...trail, path])
    done.add(path)
  }
  for (const path of importsOf.keys()) visit(path, [])
  return circles
}

/** `@scope/name` or `name`; null for files and modules of Node. */
function packageOf(specifier: string): string | null {
  if (specifier.startsWith('.') || specifier.startsWith('node:')) return null
  return specifier
    .split('/')
    .slice(0, specifier.startsWith('@') ? 2 : 1)
    .join('/')
}

function isText(path: string): boolean {
  return !/\.(?:parquet|bin|jar|class|png|jpg|gif|ico|gz|zst)$/.test(path)
}

/** Null where there is no git or no checkout. */
function trackedFiles(): readonly string[] | null {
  try {
    return execFileSync('git', ['ls-files', '-z'], { cwd: root, encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] })
      .split('\0')
      .filter(Boolean)
  } catch {
    return null
  }
}
