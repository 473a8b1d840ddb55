/** What a checkout must be like before a release is built from it. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeRelease } from '../../.ci/full.ts'
import { ReleaseReport } from '../../.ci/release-report.ts'

const LINES_SHOWN = 10

export function versionOf(root: string): string {
  return jsonVersion(readFileSync(join(root, 'package.json'), 'utf8'))
}

/** Returns a sentence for each reason to refuse the release. */
export function problemsOf(root: string): string[] {
  const version = versionOf(root)
  return [...gitProblems(root, version), ...versionProblems(root, version), ...testProblems(root)]
}

function testProblems(root: string): string[] {
  const status = [...new ReleaseReport(root).lacking(beforeRelease).values()]
  if (status.length === 0) return []
  const shown = [...status.slice(0, LINES_SHOWN), ...(status.length > LINES_SHOWN ? [`and ${status.length - LINES_SHOWN} more`] : [])]
  return [`Not all stages of CI have passed. Run .ci/run --all --resume, and commit the report:\n${shown.join('\n')}`]
}

function gitProblems(root: string, version: string): string[] {
  const git = (...args: string[]): string[] =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' }).split('\n').filter(Boolean)
  const problems: string[] = []
  const changes = git('status', '--porcelain', '--untracked-files=normal')
  if (changes.length > 0) problems.push(`The work tree has changes that are not committed:\n${changes.slice(0, LINES_SHOWN).join('\n')}`)

  const tag = `v${version}`
  const tags = git('tag', '--points-at', 'HEAD')
  if (tags.includes(tag)) return problems
  if (git('tag', '--list', tag).length > 0) problems.push(`The tag ${tag} is on another commit. Check it out, or raise the version.`)
  else if (tags.length > 0) problems.push(`This commit has the tag ${tags.join(' and ')}, but the version in package.json needs ${tag}.`)
  else problems.push(`This commit has no tag. Make it with: git tag --annotate ${tag} --message "Bayou ${version}"`)
  return problems
}

function versionProblems(root: string, version: string): string[] {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8')
  const chart = read('helm/bayou/Chart.yaml')
  const chartField = (name: string): string | undefined => new RegExp(`^${name}: *["']?([^\\s"']+)`, 'm').exec(chart)?.[1]
  const [, logged, remark = ''] = /^## (\S+)(.*)/m.exec(read('CHANGELOG.md')) ?? []
  const versions = {
    'package-lock.json': jsonVersion(read('package-lock.json')),
    'The version in helm/bayou/Chart.yaml': chartField('version'),
    'The appVersion in helm/bayou/Chart.yaml': chartField('appVersion'),
    'The first section of CHANGELOG.md': logged,
  }
  const problems = Object.entries(versions)
    .filter(([, found]) => found !== version)
    .map(([place, found = 'no version']) => `${place} says ${found}, but package.json says ${version}.`)
  if (logged === version && !/\d{4}-\d\d-\d\d/.test(remark))
    problems.push(`The first section of CHANGELOG.md has no date. Write its heading as: ## ${version} (YYYY-MM-DD)`)
  return problems
}

function jsonVersion(text: string): string {
  return (JSON.parse(text) as { version: string }).version
}
