/** Writes the lists of commands, routes, alerts and metrics into their pages of the manual. */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import { parse } from 'yaml'
import { replacePart } from '../bench/report.ts'
import type { Cli } from '../src/cli/host.ts'
import { programFor } from '../src/cli/program.ts'
import { routes } from '../src/contract/routes.ts'

interface Alert {
  readonly alert?: string
  readonly labels: { readonly severity: string }
  readonly annotations: { readonly summary: string }
}

const root = join(import.meta.dirname, '..')
const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const code = (text: string): string => `\`${text}\``
const cli: Cli = { host: { out() {}, error() {} } as never, exit() {}, programFor: name => programFor(name, cli) }

/** Returns the text of each page by its path. */
export async function referencePages(): Promise<Record<string, string>> {
  return {
    'docs/CLI.md': replacePart(read('docs/CLI.md'), 'commands', await commandTable()),
    'docs/HTTP-API.md': replacePart(read('docs/HTTP-API.md'), 'routes', routeTable()),
    'docs/MONITORING.md': replacePart(replacePart(read('docs/MONITORING.md'), 'alerts', alertTable()), 'metrics', metricTable()),
  }
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.map(cell => cell.replaceAll('|', '\\|')).join(' | ')} |`
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line)].join('\n')
}

async function commandTable(): Promise<string> {
  const names = (await cli.programFor(undefined)).commands.map(command => command.name())
  const loaded = await Promise.all(names.map(async name => (await cli.programFor(name)).commands.find(one => one.name() === name)!))
  return table(
    ['Command', 'Purpose'],
    loaded.flatMap(leavesOf).map(leaf => [code(pathOf(leaf)), leaf.summary() || leaf.description()]),
  )
}

function leavesOf(command: Command): Command[] {
  return command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf)
}

function pathOf(command: Command): string {
  return command.parent?.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name()
}

function routeTable(): string {
  return table(
    ['Route', 'Purpose'],
    Object.entries(routes).map(([key, { summary }]) => [code(key.replaceAll(/:(\w+)/g, '{$1}')), summary]),
  )
}

function alertTable(): string {
  const { groups } = parse(read('helm/bayou/files/alerts.yaml')) as { groups: { rules: Alert[] }[] }
  const rules = groups.flatMap(group => group.rules)
  return table(
    ['Alert', 'Severity', 'Meaning'],
    rules.flatMap(({ alert, labels, annotations }) => (alert === undefined ? [] : [[code(alert), labels.severity, annotations.summary]])),
  )
}

/** No one broker has all metrics, so they come from the source, where each name is followed by its help. */
function metricTable(): string {
  const sources = globSync('src/**/*.ts', { cwd: root }).map(read)
  const declaration = /'(bayou_\w+)',\s*(?:help:\s*)?(?:'([^']+ [^']+)'|"([^"]+)")/g
  const declared = sources.flatMap(text => [...text.matchAll(declaration)])
  const helps = new Map(declared.map(([, name, help, withApostrophe]) => [code(name!), (help ?? withApostrophe)!.replace(/\.$/, '')]))
  return table(
    ['Metric', 'Meaning'],
    [...helps].sort(([a], [b]) => a.localeCompare(b, 'en')),
  )
}

if (import.meta.main) for (const [path, text] of Object.entries(await referencePages())) writeFileSync(join(root, path), text)
