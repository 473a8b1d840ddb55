/** Writes the results of docs/PERFORMANCE.md, or a report of all figures, from the JSON of runs. */
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { renderKeyFigures } from './key-figures.ts'
import { renderKinds, renderSchemaKinds } from './kinds-table.ts'
import { plotsOf } from './plots.ts'
import type { Plot } from './plots.ts'
import {
  renderPublishedBills,
  renderPublishedBucket,
  renderPublishedCosts,
  renderPublishedDetails,
  renderPublishedFigures,
  renderPublishedWaiting,
} from './published-figures.ts'
import type { Report } from './results.ts'
import { round } from './stats.ts'
import { renderTables } from './tables.ts'
import { renderTargets } from './targets.ts'

const checkout = fileURLToPath(new URL('../', import.meta.url))
const resultsFolder = fileURLToPath(new URL('results/', import.meta.url))
const plotFolder = 'performance'

/** Writes report.md. Several files count as one run: later figures of a case take the place of earlier ones. */
export async function writeReport(files: readonly string[], folder = resultsFolder): Promise<void> {
  const report = await readReports(files)
  const parts = ['# Report', head(report), renderTargets(report), renderKeyFigures(report)]
  parts.push(await writePlots(report, folder), renderTables(report))
  await writeFile(join(folder, 'report.md'), `${parts.join('\n\n')}\n`)
}

/** Writes the generated tables of the checkout at `root`. Several files count as one run. A table of which it has no row stays as it is. */
export async function writeKeyFigures(files: readonly string[], root = checkout): Promise<void> {
  const report = await readReports(files)
  const withHead = (table: string | null): string | null => table && `${head(report)}\n\n${table}`
  const figures = renderPublishedFigures(report)
  const tables = Object.entries({
    'key figures': figures && `${figures}\n\n${await writePlots(report, join(root, 'docs'))}`,
    costs: renderPublishedCosts(report),
    kinds: renderKinds(report),
    bucket: renderPublishedBucket(report),
    waiting: renderPublishedWaiting(report),
  })
  // The page describes its run once. A table from a later run describes its own.
  const isWhole = tables.every(([, table]) => table !== null)
  await writeParts(join(root, 'docs', 'PERFORMANCE.md'), {
    run: isWhole ? head(report) : null,
    ...Object.fromEntries(tables.map(([name, table]) => [name, isWhole ? table : withHead(table)])),
    'schema kinds': withHead(renderSchemaKinds(report)),
    bills: withHead(renderPublishedBills(report)),
  })
  await writeParts(join(root, 'bench', 'README.md'), { details: withHead(renderPublishedDetails(report)) })
}

async function writeParts(document: string, parts: Readonly<Record<string, string | null>>): Promise<void> {
  let text = await readFile(document, 'utf8')
  for (const [name, part] of Object.entries(parts)) if (part !== null) text = replacePart(text, name, part)
  await writeFile(document, text)
}

/** Replaces the plots in the folder, and returns the Markdown that shows them. */
async function writePlots(report: Report, folder: string): Promise<string> {
  const plots = plotsOf(report)
  await rm(join(folder, plotFolder), { recursive: true, force: true })
  await mkdir(join(folder, plotFolder), { recursive: true })
  for (const { file, svg } of plots) await writeFile(join(folder, plotFolder, file), svg)
  return plots.map(image).join('\n')
}

async function readReports(files: readonly string[]): Promise<Report> {
  return merge(await Promise.all(files.map(async file => JSON.parse(await readFile(file, 'utf8')) as Report)))
}

export function merge(reports: readonly Report[]): Report {
  const first = reports[0]
  if (first === undefined) throw new Error('report: name the JSON file of a run')
  const results = new Map(
    reports.flatMap(report => report.results.map(result => [`${result.store} ${result.name} ${result.subject}`, result])),
  )
  return {
    ...first,
    quick: reports.some(({ quick }) => quick),
    seconds: reports.reduce((sum, { seconds }) => sum + seconds, 0),
    limits: Object.assign({}, ...reports.map(({ limits }) => limits)) as Report['limits'],
    results: [...results.values()],
  }
}

/** Puts content between `<!-- NAME: generated -->` and `<!-- NAME: end -->`. Throws when the document has no such place. */
export function replacePart(text: string, name: string, content: string): string {
  const begin = `<!-- ${name}: generated -->`
  const end = `<!-- ${name}: end -->`
  const from = text.indexOf(begin)
  const to = text.indexOf(end)
  if (from === -1 || to < from) throw new Error(`the document has no place for ${name}`)
  return `${text.slice(0, from + begin.length)}\n${content}\n${text.slice(to)}`
}

function head({ startedAt, version, commit, seconds, quick, machine, node, results }: Report): string {
  const repeats = Math.max(...results.map(result => result.repeats.length))
  const code = (version === undefined ? '' : ` with Bayou ${version}`) + (commit === undefined ? '' : ` at commit ${commit}`)
  return (
    `Run of ${startedAt.slice(0, 10)}${code}, ${Math.round(seconds / 60)} minutes: ${machine.cores} cores (${machine.cpu}), ${machine.memoryGb} GB, Linux ${machine.kernel}, Node ${node};\n` +
    `load average at the start ${round(machine.loadAverage[0])}. ` +
    (repeats === 1 ? 'No repeats.' : `Medians of ${repeats} repeats, in parentheses the least and the most.`) +
    (quick ? ' **A quick run: short, without repeats, no figures to quote.**' : '')
  )
}

function image({ file, title }: Plot): string {
  return `![${title}](${plotFolder}/${file})`
}
