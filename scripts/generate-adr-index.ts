/** Writes docs/internals/adr/README.md from the titles of the decision records. */
import { readFileSync, readdirSync, writeFileSync } from 'node:fs'

const folder = new URL('../docs/internals/adr/', import.meta.url)

export function adrIndex(): string {
  const records = readdirSync(folder).filter(name => name.endsWith('.md') && name !== 'README.md')
  return [
    '# Design decisions',
    '',
    'Each page in this folder is an architecture decision record (ADR), with the reasons for one part of the design.',
    '[Architecture](../ARCHITECTURE.md) describes the result. `npm run docs:adr` generates this index.',
    '',
    '| ADR | Decision |',
    '|--:|---|',
    ...records.toSorted().map(rowOf),
    '',
  ].join('\n')
}

function rowOf(name: string): string {
  const [, number, title] = /^# (\d+)\. (.+)/.exec(readFileSync(new URL(name, folder), 'utf8')) ?? []
  if (Number(number) !== Number.parseInt(name, 10)) throw new Error(`${name} must begin with "# <the number in its name>. <title>"`)
  return `| ${number} | [${title}](${name}) |`
}

if (import.meta.main) writeFileSync(new URL('README.md', folder), adrIndex())
