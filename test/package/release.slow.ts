/** What `npm run release` refuses, and its workflow. image.slow.ts builds a release. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import duckdb from '@duckdb/node-api'
import { ReleaseReport } from '../../.ci/release-report.ts'
import { problemsOf } from '../../scripts/release/checks.ts'
import { withRuntimes } from '../../scripts/release/materials.ts'
import { withRepository } from '../../scripts/release/repository.ts'
import { manual } from '../guides/pages.ts'
import { root } from '../support/source-scan.ts'
import { unless } from '../support/tools.ts'
import { commitAsTested, git, run, scratch, taggedClone, version } from './support.ts'

const folder = scratch(after)
const tag = `v${version}`
const untested = /^Not all stages of CI have passed/
const needed = /^(package(-lock)?\.json|CHANGELOG\.md|\.gitignore|helm\/bayou\/(Chart|values)\.yaml)$/

async function clone(name: string): Promise<string> {
  await taggedClone(join(folder, name), path => needed.test(path))
  return join(folder, name)
}

function edit(path: string, from: string | RegExp, to: string): void {
  writeFileSync(path, readFileSync(path, 'utf8').replace(from, to))
}

function assertRefused(cwd: string, ...reasons: RegExp[]): void {
  const problems = problemsOf(cwd)
  assert.equal(problems.length, reasons.length, problems.join('\n'))
  reasons.forEach((reason, at) => assert.match(problems[at]!, reason))
}

test('a new, changed or staged file is refused, and an ignored one is not', async () => {
  const cwd = await clone('dirty')
  writeFileSync(join(cwd, 'broker.log'), '')
  assert.deepEqual(problemsOf(cwd), [])
  await git(cwd, 'config', 'status.showUntrackedFiles', 'no')
  writeFileSync(join(cwd, 'notes.txt'), '')
  assertRefused(cwd, /not committed:\n\?\? notes\.txt$/)
  await git(cwd, 'add', '.')
  edit(join(cwd, 'CHANGELOG.md'), /$/, 'More.\n')
  assertRefused(cwd, /not committed:\n M CHANGELOG\.md\nA +notes\.txt$/, untested)
})

test('a tag that is elsewhere, missing or wrong is refused', async () => {
  const cwd = await clone('tags')
  await git(cwd, 'commit', '--allow-empty', '--message=later')
  assertRefused(cwd, /is on another commit/)
  await git(cwd, 'tag', '--delete', tag)
  assertRefused(cwd, /has no tag\. Make it with: git tag/)
  await git(cwd, 'tag', `${tag}1`)
  assertRefused(cwd, new RegExp(`has the tag ${tag}1, but .* needs ${tag}\\.`))
  await git(cwd, 'tag', tag)
  assert.deepEqual(problemsOf(cwd), [])
})

test('versions that differ are refused, and so is a changelog without a date', async () => {
  const cwd = await clone('versions')
  const changes = [
    ['package-lock.json', version, '9.9.9', /^package-lock\.json says 9\.9\.9, but package\.json says/],
    ['helm/bayou/Chart.yaml', /^version: .*/m, 'version: 9.9.9', /^The version in \S+ says 9\.9\.9,/],
    ['helm/bayou/Chart.yaml', /^appVersion: .*/m, 'appVersion: "9.9.9"\r', /^The appVersion in \S+ says 9\.9\.9,/],
    ['helm/bayou/Chart.yaml', /^appVersion: .*/m, '', /says no version,/],
    ['CHANGELOG.md', /^## /m, '## 9.9.9 (2027-02-01)\n\n## ', /CHANGELOG\.md says 9\.9\.9,/],
    ['CHANGELOG.md', /^## .*/m, `## ${version} (unreleased)`, /CHANGELOG\.md has no date/],
  ] as const
  for (const [file, from, to, reason] of changes) {
    edit(join(cwd, file), from, to)
    await commitAsTested(cwd)
    await git(cwd, 'tag', '--force', tag)
    assertRefused(cwd, reason)
    await git(cwd, 'reset', '--hard', 'HEAD~2')
  }
})

test('a stage that has failed is refused, and so is a change after the usual list', async () => {
  const cwd = await clone('stages')
  const report = new ReleaseReport(cwd)
  const commit = async () => (await git(cwd, 'commit', '--all', '--message=change'), git(cwd, 'tag', '--force', tag))
  report.add({ stage: 'chaos', commit: 'abc', seed: 0, result: 'failed' })
  await commit()
  assertRefused(cwd, /--all --resume, and commit the report:\nfailed: chaos \(on abc\)$/)
  report.add({ stage: 'chaos', commit: 'abc', seed: 0, result: 'passed' })
  await commit()
  assert.deepEqual(problemsOf(cwd), [])
  edit(join(cwd, 'helm/bayou/values.yaml'), /$/, '# More.\n')
  await commit()
  assertRefused(cwd, /report:\n(not run on this code: .*\n){10}and \d{3} more$/)
})

test('the command names all problems at once, and a step that fails leaves the last release as it was', async () => {
  const cwd = join(folder, 'command')
  // The command loads the lists of CI, which look at the tests.
  await taggedClone(cwd)
  const bin = join(folder, 'bin')
  mkdirSync(bin)
  const provide = async (name: string, program = name) => symlinkSync((await run('which', [program])).stdout.trim(), join(bin, name))
  const release = () => run(process.execPath, ['scripts/release/main.ts'], { cwd, env: { PATH: bin } })
  for (const name of ['git', 'tar']) await provide(name)
  await git(cwd, 'tag', '--delete', tag)
  await assert.rejects(release(), { code: 1, stdout: '', stderr: /^No release was built\.\n[^]*buildah is not on the PATH\.\n.*no tag/ })
  assert.ok(!existsSync(join(cwd, 'release')))

  await git(cwd, 'tag', tag)
  for (const name of ['npm', 'helm', 'buildah']) await provide(name, 'false')
  mkdirSync(join(cwd, 'release'))
  writeFileSync(join(cwd, 'release', 'earlier'), '')
  await assert.rejects(release(), { code: 1, stderr: /^No release was built\.\nhelm failed \(exit code 1\)/ })
  assert.deepEqual(readdirSync(join(cwd, 'release')), ['earlier'])
})

test('the bill of materials names Node.js and DuckDB as scanners know them', async () => {
  const { stdout } = await run('npm', ['sbom', '--sbom-format', 'cyclonedx', '--package-lock-only'], { cwd: root, maxBuffer: 2 ** 26 })
  const { components, dependencies } = withRuntimes(JSON.parse(stdout), readFileSync(join(root, 'Dockerfile'), 'utf8'))
  const { dependsOn } = dependencies.find(({ ref }) => ref === `bayou@${version}`)!
  assert.deepEqual(
    components.filter(component => dependsOn.includes(component['bom-ref'])).flatMap(({ cpe }) => cpe ?? []),
    [
      `nodejs:node.js:${/BASE=node:([\d.]+)/.exec(readFileSync(join(root, 'Dockerfile'), 'utf8'))![1]}`,
      `duckdb:duckdb:${duckdb.version().slice(1)}`,
    ].map(id => `cpe:2.3:a:${id}:*:*:*:*:*:*:*`),
  )
})

test('a package that GitHub builds names its repository', () => {
  const manifest = '{"name":"bayou"}'
  assert.equal(withRepository(manifest, {}), manifest)
  const built = withRepository(manifest, { GITHUB_SERVER_URL: 'https://example.com', GITHUB_REPOSITORY: 'team/bayou' })
  assert.deepEqual(JSON.parse(built), { name: 'bayou', repository: { type: 'git', url: 'git+https://example.com/team/bayou.git' } })
})

test('no page installs Bayou by its name in a public registry', () => {
  const byName = /\b(?:npx|npm (?:install|i|add|exec)|(?:docker|podman) pull)(?: -\S+)* bayou(?![\w./-])/
  const pages = manual.filter(page => byName.test(readFileSync(join(root, page), 'utf8')))
  assert.deepEqual(pages, [])
})

const conda = spawnSync(join(root, 'test', 'support', 'conda.sh'), ['actionlint', 'actionlint'], { encoding: 'utf8' })

test('the workflows pass actionlint', { skip: unless(conda.status === 0, `needs actionlint: ${conda.stderr}`) }, async () => {
  const folder = join(root, '.github', 'workflows')
  await run(join(conda.stdout.trim(), 'actionlint'), readdirSync(folder), { cwd: folder })
  assert.match(readFileSync(join(folder, 'release.yaml'), 'utf8'), /^ +- run: npm run release$/m)
})
