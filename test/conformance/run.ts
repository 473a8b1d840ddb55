/**
 * Runs the test suites of other Kafka clients against a broker, with lists of the tests that must pass.
 *
 *   node test/conformance/run.ts [--suites DIR] [--store URL] [--with-slow | --all] SUITE…
 *
 * The suites are outside of the repository, in the folder `suites` of the tests' data unless --suites names another. If they are missing, the
 * script says so and succeeds, except in CI. SUITE.allow names the tests that must pass. Those marked with `# slow` run only with --with-slow.
 * --all runs the whole suite, and prints tests that pass and are not on the list: add them.
 */
import { spawn } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { removeStore, startTestBroker } from '../support/broker.ts'
import { startForLibrdkafka } from './secured-suites.ts'
import type { SuiteBroker } from './secured-suites.ts'
import { dataFolder } from '../support/outside-data.ts'
import { unless } from '../support/tools.ts'

const here = fileURLToPath(new URL('.', import.meta.url))

const withAcls = [
  '--authorizer-class-name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  '--allow-everyone-if-no-acl-found=true',
  '--group-initial-rebalance-delay-ms=0',
]

/** Settings of the broker that a suite's baseline was taken with. */
const brokerArgs: Readonly<Record<string, readonly string[]>> = {
  kcat: ['--group-initial-rebalance-delay-ms', '0'],
  'apache-tools': ['--group-initial-rebalance-delay-ms', '0'],
  'kafka-python': ['--group-initial-rebalance-delay-ms', '0'],
  librdkafka: [],
  'librdkafka-consumer': [],
  'librdkafka-share': ['--group-share-min-record-lock-duration-ms', '1000'],
  'librdkafka-acls': withAcls,
  'librdkafka-acl-admin': withAcls,
}

/** Suites whose broker needs more than flags. */
const ownBrokers: Readonly<Record<string, () => Promise<SuiteBroker>>> = {
  'librdkafka-sasl': startForLibrdkafka,
  'librdkafka-reauth': startForLibrdkafka,
}

/** Suites that are another one, run differently. */
const variants: Readonly<Record<string, { readonly of: string; readonly env: Readonly<Record<string, string>> }>> = {
  // The consumers of the suite speak the protocol of KIP-848.
  'librdkafka-consumer': { of: 'librdkafka', env: { GROUP_PROTOCOL: 'consumer' } },
  'librdkafka-share': { of: 'librdkafka', env: { SHARE: '1', LIMIT: '600' } },
  // These start a JVM for each ACL.
  'librdkafka-acls': { of: 'librdkafka', env: { WITH_ACLS: '1', TIMEOUT_MULTIPLIER: '5' } },
  // SUBTESTS is a part of the names of those that run.
  'librdkafka-acl-admin': { of: 'librdkafka', env: { WITH_ACLS: '1', SUBTESTS: 'Acls' } },
  'librdkafka-sasl': { of: 'librdkafka', env: { SUBTESTS: 'do_test:' } },
  'librdkafka-reauth': { of: 'librdkafka', env: { SUBTESTS: '_producer' } },
}

interface Result {
  readonly status: string
  readonly name: string
  readonly note: string
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    suites: { type: 'string', default: dataFolder('suites') },
    store: { type: 'string' },
    all: { type: 'boolean', default: false },
    'with-slow': { type: 'boolean', default: false },
  },
})

let passed = 0
let failed = 0
let skipped = 0
for (const suite of positionals) {
  const command = join(values.suites, variants[suite]?.of ?? suite, 'run')
  const missing = unless(existsSync(command), `${suite}: not here (${command})`)
  if (missing === false) await runSuite(suite, command)
  else console.log(`${missing}; going on without it`)
}
console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`)
process.exitCode = failed === 0 ? 0 : 1

/** What must pass and does not at first runs once more, against a broker of its own, and is named as flaky if it passes then. */
async function runSuite(suite: string, command: string): Promise<void> {
  const allowed = allowList(suite, values.all || values['with-slow'])
  if (allowed.length === 0) return
  const first = await attempt(suite, command, allowed, values.all)
  let lost = missing(allowed, first)
  passed += allowed.length - lost.length
  if (lost.length > 0) {
    const second = await attempt(
      suite,
      command,
      lost.map(({ name }) => name),
      false,
    )
    const flaky = lost.length
    lost = missing(
      lost.map(({ name }) => name),
      second,
    )
    passed += flaky - lost.length
    for (const { status, name } of second) if (status === 'PASS') console.log(`${suite}: flaky: ${name} failed, then passed`)
  }
  failed += lost.length
  for (const { name, why } of lost) console.log(`${suite}: ${name} must pass: ${why}`)
  skipped += first.filter(({ status }) => status === 'SKIP').length
  const known = new Set(allowList(suite, true))
  for (const { status, name } of first)
    if (status === 'PASS' && !known.has(name)) console.log(`${suite}: ${name} passes and is not on the list`)
}

function missing(names: readonly string[], results: readonly Result[]): { name: string; why: string }[] {
  const byName = new Map(results.map(result => [result.name, result]))
  return names
    .filter(name => byName.get(name)?.status !== 'PASS')
    .map(name => {
      const result = byName.get(name)
      return { name, why: result === undefined ? 'it did not run' : `${result.status} ${result.note}` }
    })
}

/** Runs the suite against a broker of its own; `whole` takes all of its tests, else those names. */
async function attempt(suite: string, command: string, names: readonly string[], whole: boolean): Promise<Result[]> {
  const folder = await mkdtemp(join(tmpdir(), 'bayou-conformance-'))
  const results = join(folder, 'results.tsv')
  const start = ownBrokers[suite] ?? startTestBroker
  const broker: SuiteBroker = await start({
    ...(values.store === undefined ? {} : { store: `${values.store.replace(/\/$/, '')}/${suite}-${Date.now()}` }),
    // The suites expect several partitions in the topics that they create by using them.
    args: ['--num-partitions', '4', ...(brokerArgs[suite] ?? [])],
  })
  const only = whole ? [] : ['--only', `^(${names.map(literally).join('|')})$`]
  console.log(`${suite}: ${names.length} tests against ${broker.address}`)
  const env = { ...process.env, ...variants[suite]?.env, ...broker.env, SUITE_RESULTS: results }
  await exited(spawn(command, [broker.address, ...only], { env, stdio: ['ignore', 'inherit', 'inherit'] }))
  const found = existsSync(results) ? parse(await readFile(results, 'utf8')) : []
  const code = await broker.stop()
  if (code !== 0) {
    failed++
    console.log(`${suite}: the broker ended with ${code}`)
  }
  await removeStore(broker.store)
  await rm(folder, { recursive: true, force: true })
  return found
}

function allowList(suite: string, withSlow: boolean): string[] {
  const file = join(here, `${suite}.allow`)
  if (!existsSync(file)) throw new Error(`${file} is missing`)
  return readFileSync(file, 'utf8')
    .split('\n')
    .filter(line => withSlow || !/#\s*slow/.test(line))
    .map(line => line.replace(/#.*/, '').trim())
    .filter(name => name !== '')
}

/** A name as an extended regular expression: parameters of a test stand in brackets. */
function literally(name: string): string {
  return name.replace(/[.[\](){}*+?^$|\\]/g, '\\$&')
}

function parse(text: string): Result[] {
  return text
    .split('\n')
    .filter(line => line !== '')
    .map(line => {
      const [status = '', , name = '', note = ''] = line.split('\t')
      return { status, name, note }
    })
}

function exited(child: ReturnType<typeof spawn>): Promise<number | null> {
  return new Promise(done => child.once('exit', code => done(code)))
}
