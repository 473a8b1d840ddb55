/** The main job of a broker, checked from outside: a client produces a record, and the table has it. */
import assert from 'node:assert/strict'
import { execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { devNull, tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { tableFromIPC } from 'apache-arrow'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import { readParquet } from 'parquet-wasm/node'
import { beforeRelease } from '../../.ci/full.ts'
import { ReleaseReport, cleanCommitOf } from '../../.ci/release-report.ts'
import { root } from '../support/source-scan.ts'

export const run = promisify(execFile)
export const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string }

/** The environment of a user's shell: without the Node of this checkout, and without what `npm test` and the test runner add. */
export const userEnv: NodeJS.ProcessEnv = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !/^(npm_|BAYOU_|NODE_(COMPILE_CACHE|TEST_))/.test(name) || /^npm_config_.*(registry|proxy|cafile)/.test(name),
    ),
  ),
  PATH: process.env['PATH']!.split(delimiter)
    .filter(folder => !folder.includes('node_modules'))
    .join(delimiter),
}

export function scratch(after: (clean: () => void) => void): string {
  const folder = mkdtempSync(join(tmpdir(), 'bayou-package-'))
  after(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

/** Copies the files of a clone, with the changes that are not committed yet. */
export function copySources(to: string, isWanted = (_path: string) => true): void {
  const paths = execFileSync('git', ['ls-files', '-coz', '--exclude-standard'], { cwd: root, encoding: 'utf8' }).split('\0')
  for (const path of paths) if (path !== '' && isWanted(path) && existsSync(join(root, path))) cpSync(join(root, path), join(to, path))
}

export const git = (cwd: string, ...args: string[]) =>
  run('git', ['-c', 'user.name=test', '-c', 'user.email=test@localhost', ...args], { cwd, env: { ...userEnv, GIT_CONFIG_GLOBAL: devNull } })

/** Makes the folder a repository with one commit. */
export async function commitAll(cwd: string): Promise<void> {
  await git(cwd, 'init')
  await git(cwd, 'add', '.')
  await git(cwd, 'commit', '--quiet', '--message=sources')
}

/** Commits the changes, and then a report in which all stages have passed. The real one cannot serve, since the stage that builds a release is among them. */
export async function commitAsTested(cwd: string): Promise<void> {
  await git(cwd, 'add', '.')
  await git(cwd, 'commit', '--quiet', '--allow-empty', '--message=candidate')
  const [report, commit] = [new ReleaseReport(cwd), cleanCommitOf(cwd)!]
  for (const { name } of beforeRelease.flatMap(({ stages }) => stages)) report.add({ stage: name, commit, seed: 0, result: 'passed' })
  await git(cwd, 'add', '.')
  await git(cwd, 'commit', '--quiet', '--message=tested')
}

/** Makes a repository of the sources, as it is for a release: the changelog has a date, all stages have passed, and the commit has its tag. */
export async function taggedClone(folder: string, isWanted?: (path: string) => boolean): Promise<void> {
  copySources(folder, isWanted)
  const changelog = join(folder, 'CHANGELOG.md')
  writeFileSync(changelog, readFileSync(changelog, 'utf8').replace(/^## .* \(unreleased\)$/m, `## ${version} (2027-01-01)`))
  await commitAll(folder)
  await commitAsTested(folder)
  await git(folder, 'tag', '--annotate', `v${version}`, '--message=release')
}

export async function produce(address: string, value: string): Promise<void> {
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value }] })
  await producer.disconnect()
}

/** The values in the files that the Delta log of `orders` names. */
export function valuesInTable(store: string): string[] {
  const table = join(store, 'topics', 'orders')
  const commits = readdirSync(join(table, '_delta_log')).filter(name => /^\d+\.json$/.test(name))
  const actions = commits.flatMap(name =>
    readFileSync(join(table, '_delta_log', name), 'utf8')
      .trim()
      .split('\n'),
  )
  const files = actions.flatMap(line => (JSON.parse(line) as { add?: { path: string } }).add?.path ?? [])
  return files.flatMap(path => {
    const rows = tableFromIPC(readParquet(readFileSync(join(table, path))).intoIPCStream())
    return Array.from(rows.getChild('value')!, (value: Uint8Array) => Buffer.from(value).toString())
  })
}

/** Runs a command that serves, on free ports. Checks the version, the console, a record in SQL and in the table of `store`, and the stop. */
export async function checkMainJob(command: readonly string[], store: string, cwd: string, env = userEnv, hasDuckDb = true): Promise<void> {
  const [program, ...args] = [
    ...command,
    '--sql-timeout-ms',
    '150000',
    '--listen',
    '127.0.0.1:0',
    '--advertise',
    '127.0.0.1:0',
    '--http',
    '127.0.0.1:0',
  ]
  // In a process group of its own, so that a failed test also ends the children of npx.
  const child = spawn(program, args, { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] })
  const closed = once(child, 'close')
  let output = ''
  child.stderr.on('data', (chunk: Buffer) => (output += chunk.toString()))
  const lines: Record<string, string>[] = []
  const ready = new Promise<Record<string, string>>(resolve => {
    createInterface({ input: child.stdout }).on('line', line => {
      output += `${line}\n`
      if (line.startsWith('{')) lines.push(JSON.parse(line) as Record<string, string>)
      if (lines.at(-1)?.['msg'] === 'ready') resolve(lines.at(-1)!)
    })
  })
  try {
    const { kafka, http } = await Promise.race([ready, closed.then(() => assert.fail(`it ended:\n${output}`))])
    assert.equal(lines[0]!['version'], version)
    await produce(kafka!, 'installed')
    await checkConsole(`http://${http}/`)
    const query = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"sql":"SELECT value FROM orders"}' }
    const answer = await (await fetch(`http://${http}/api/v1/sql`, query)).text()
    assert.match(answer, hasDuckDb ? /"rows":\[\["installed"]]/ : /not installed.*SQL_NOT_AVAILABLE.*npm install @duckdb\/node-api/)
    process.kill(Number(lines[0]!['pid']), 'SIGTERM')
    assert.deepEqual(await closed, [0, null], output)
  } finally {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, 'SIGKILL')
  }
  assert.deepEqual(valuesInTable(store), ['installed'])
}

export async function checkConsole(url: string): Promise<void> {
  const page = await (await fetch(url, { headers: { accept: 'text/html' } })).text()
  const [, script] = /<script[^>]* src="([^"]+)"/.exec(page) ?? assert.fail(`no console: ${page}`)
  const response = await fetch(new URL(script!, url))
  assert.equal(response.status, 200)
  assert.match(response.headers.get('content-type')!, /javascript/)
  assert.ok((await response.text()).length > 10_000)
}
