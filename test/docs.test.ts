/** Everything that the documents name exists: files, links, settings, metrics and log messages. The guides use the field's words. */
import assert from 'node:assert/strict'
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { dirname, join, normalize } from 'node:path'
import { describe, it } from 'node:test'
import { parse } from 'yaml'
import { adrIndex } from '../scripts/generate-adr-index.ts'
import { referencePages } from '../scripts/generate-reference.ts'
import { settingNames } from '../src/config/settings.ts'
import { storeFindings } from '../src/doctor/monitor/checks.ts'
import { releases } from './releases/releases.ts'
import { root } from './support/source-scan.ts'
import { removedNames } from './support/removed-names.ts'

const folders = ['.', 'bin', 'protocol', 'storage', 'src', 'test', 'scripts', 'console', 'helm', 'docs', 'bench', 'examples']
const files: ReadonlySet<string> = new Set(folders.flatMap(folder => filesIn(folder)))
const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const documents = [
  'README.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  'bench/README.md',
  ...[...files].filter(path => /^docs\/.*\.md$/.test(path)),
]

const searchedWords = [
  'CDC',
  'upsert',
  'GDPR',
  'schema evolution',
  'backfill',
  'disaster recovery',
  'high availability',
  'throughput',
  'troubleshooting',
  'rollback',
]
const replacedPhrases: readonly (readonly [RegExp, string])[] = [
  [/\btyping the history\b|\btyped again\b/i, 'backfill'],
  [/\b(?:the|no) way back\b/i, 'rollback'],
  [/\bkept topics?\b/i, 'soft-deleted topic'],
  [/\bmessages? (?:is|are) whole\b/i, 'stored as bytes'],
  [/\b(?:gives?|makes?) way\b/i, 'yields, or is preempted'],
  [/\blanes?\b/i, 'write-ahead log'],
]
/** The messages and charts of releases send users to these pages, for these subjects. Add those of each new release. */
const namedByReleases: Readonly<Record<string, readonly RegExp[]>> = {
  BACKUP: [/^## Back up$/m],
  CDC: [/^### Take a new snapshot$/m, /incremental snapshot/],
  CONFIG: [/^## Configs of topics$/m],
  DEBEZIUM: [/^### Take a new snapshot$/m],
  DECLARATIONS: [/^## The file$/m],
  'DISASTER-RECOVERY': [/^## Lost objects$/m, /^### On a schedule$/m],
  KUBERNETES: [/^## Monitoring$/m, /^## Autoscaling$/m],
  'LANE-STORE': [/^### Refused starts$/m],
  LIMITS: [/\[change the policy of the pods\]/],
  LINKS: [/^## When a mirror stops$/m, /^## TLS and SASL$/m],
  'LOST-OBJECTS': [/^## Lost objects$/m],
  MIGRATION: [/^## When a mirror stops$/m, /^## TLS and SASL$/m],
  MINIO: [/^### Growing with one pool$/m, /^### With Helm$/m],
  MONITORING: [/^## Alerts$/m],
  OPERATIONS: [/\]\(SECURITY\.md\)/, /\]\(OTHER-PROGRAMS\.md\)/],
  'OTHER-PROGRAMS': [/^### Incidents$/m],
  SECURITY: [/^## Authentication$/m],
  STORES: [/^## Ceph$/m, /^### Versioning$/m, /^## What was tested$/m, /^### Refused starts$/m],
  'TABLE-ACCESS': [/^## What the store needs$/m],
  UPGRADING: [/^## Rollback$/m],
}

describe('documents', () => {
  for (const path of documents) {
    const text = read(path)

    it(`${path}: links lead somewhere`, () => {
      const missing = [...text.matchAll(/\]\(([^)\s]+)\)/g)].flatMap(([, target]) => {
        const [file, anchor] = (target ?? '').split('#')
        if (/^[a-z]+:/.test(target ?? '')) return []
        const linked = file === '' || file === undefined ? path : normalize(join(dirname(path), file))
        if (!existsSync(join(root, linked))) return [target]
        return anchor === undefined || anchorsOf(read(linked)).has(anchor) ? [] : [target]
      })
      assert.deepEqual(missing, [])
    })

    it(`${path}: files that it names exist`, () => {
      const named = [...text.matchAll(/`((?:[a-z0-9-]+\/)*[a-z0-9-]+(?:\.test)?\.(?:ts|sh|json|yaml))`/g)].map(([, name]) => name ?? '')
      const places = ['', 'storage/', 'src/', 'protocol/']
      // Names alone (settings.ts) are looked for anywhere.
      const there = (name: string): boolean =>
        places.some(place => files.has(place + name)) || (!name.includes('/') && [...files].some(file => file.endsWith(`/${name}`)))
      assert.deepEqual(
        named.filter(name => !there(name) && !madeUp.has(name) && !/^kafka-[a-z-]+\.sh$/.test(name)),
        [],
      )
    })

    // Generated from the settings, with their other names.
    if (path === 'docs/CONFIG.md') continue

    it(`${path}: settings that it names exist`, () => {
      const named = [
        ...text.matchAll(
          /`((?:lane|table|store|http|log|queued|cache|cold|shutdown|socket|num|auto|group|offsets)\.[a-z.]+)(?:: [^`]*)?`/g,
        ),
      ]
      const isHistory = (name: string): boolean => removedNames.has(name) && ['CHANGELOG.md', 'docs/UPGRADING.md'].includes(path)
      const names = named
        .map(([, name]) => name ?? '')
        .filter(name => !/\.(ts|json|yaml|md)$/.test(name) && !(name in storeFindings) && !isHistory(name))
      assert.deepEqual(
        names.filter(name => !(settingNames as readonly string[]).includes(name) && !(path === 'docs/KUBERNETES.md' && isChartValue(name))),
        [],
      )
    })
  }

  const sources = [...files]
    .filter(path => /^(?:src|storage)\/.*\.ts$/.test(path))
    .map(read)
    .join('\n')

  it('the pages name metrics that exist', () => {
    const names = new Set(
      [
        ...documents
          .map(read)
          .join('\n')
          .matchAll(/\bbayou_[a-z_]+/g),
      ].map(([name]) => name),
    )
    assert.ok(names.size > 10)
    assert.deepEqual(
      [...names].filter(name => !sources.includes(`'${name}'`) && !removedNames.has(name)),
      [],
    )
  })

  it('sources cite documents that are in the repository', () => {
    const cited = [...files]
      .filter(path => /^(?:protocol|src|storage|test|bench|scripts)\/.*\.ts$/.test(path) && path !== 'test/docs.test.ts')
      .flatMap(path => {
        const text = read(path)
        const sections = [...text.matchAll(/\b([A-Z][A-Z-]+) §/g)].map(([, name]) => `docs/internals/${name}.md`)
        return [...text.matchAll(/\bdocs\/[\w/-]+\.md\b/g)]
          .map(([name]) => name)
          .concat(sections)
          .map(name => [name, path] as const)
      })
    assert.ok(cited.length > 15, 'the citations were not found')
    // The specification of Delta Lake.
    const there = (name: string): boolean => name === 'docs/PROTOCOL.md' || files.has(name)
    assert.deepEqual(
      cited.filter(([name]) => !there(name)),
      [],
    )
  })
})

describe('the manual', () => {
  const index = read('docs/README.md')
  const linkedIn = (text: string): string[] => [...new Set(Array.from(text.matchAll(/\]\(([\w/-]+\.md)/g), ([, page]) => `docs/${page}`))]
  const guides = linkedIn(/^## Guides\n[^]*?^## /m.exec(index)![0])
  const listed = linkedIn(index)
  /** The text of a page on one line, without code and the targets of links. */
  const proseOf = (path: string): string =>
    read(path)
      .replaceAll(/```[^]*?```|`[^`]*`|\]\([^)]*\)/g, '…')
      .replaceAll(/\s+/g, ' ')

  it('docs/README.md lists every page', () => {
    const pages = documents.filter(path => /^docs\/(?:internals\/)?[^/]+$/.test(path) && path !== 'docs/README.md')
    assert.ok(guides.length > 20, 'the guides were not found')
    assert.deepEqual(
      pages.filter(path => !listed.includes(path)),
      [],
    )
  })

  it('the index of the decision records is up to date', () => {
    assert.equal(read('docs/internals/adr/README.md'), adrIndex(), 'run: npm run docs:adr')
  })

  it('the lists of commands, routes, alerts and metrics are up to date', async () => {
    for (const [path, text] of Object.entries(await referencePages())) assert.equal(read(path), text, 'run: npm run docs:reference')
  })

  it('the guides have the words that users search for', () => {
    const text = guides.map(proseOf).join(' ')
    assert.deepEqual(
      searchedWords.filter(words => !new RegExp(`\\b${words}`, 'i').test(text)),
      [],
    )
  })

  it("the guides use the field's terms", () => {
    const found = ['README.md', ...guides].flatMap(path => {
      const prose = proseOf(path)
      return replacedPhrases.flatMap(([phrase, term]) => phrase.exec(prose)?.map(text => `${path}: for "${text}", write "${term}"`) ?? [])
    })
    assert.deepEqual(found, [])
  })

  it('no guide names a release by its hash', () => {
    assert.deepEqual(
      ['README.md', ...guides].filter(path => releases.some(({ commit }) => read(path).includes(commit.slice(0, 7)))),
      [],
    )
  })

  it('the pages that the messages of releases name have their subjects, or the changelog says which page has', () => {
    const missing = Object.entries(namedByReleases).flatMap(([name, subjects]) => {
      const path = `docs/${name}.md`
      const moved = new RegExp(`^\\| (?:[A-Z-]+, )*${name}(?:, [A-Z-]+)* \\| .*\\((docs/.*)\\)`, 'm').exec(read('CHANGELOG.md'))?.[1]
      const text = read(existsSync(join(root, path)) ? path : moved!)
      return subjects.filter(subject => !subject.test(text)).map(subject => `${path}: ${subject}`)
    })
    assert.deepEqual(missing, [])
  })
})

function isChartValue(name: string): boolean {
  const values: unknown = parse(read('helm/bayou/values.yaml'))
  return name.split('.').reduce((value, key) => (value as Record<string, unknown> | undefined)?.[key], values) !== undefined
}

/** Files that people make. */
const madeUp: ReadonlySet<string> = new Set(['bayou.yaml'])

/** Paths from the root of everything in the folder; of the root itself only what is directly in it. */
function filesIn(folder: string): readonly string[] {
  if (!existsSync(join(root, folder))) return []
  const entries = readdirSync(join(root, folder), { recursive: folder !== '.', encoding: 'utf8' })
  return entries.filter(path => !path.includes('node_modules')).map(path => normalize(join(folder, path)).replaceAll('\\', '/'))
}

/** As GitHub makes them of headings. */
function anchorsOf(text: string): ReadonlySet<string> {
  const headings = [...text.matchAll(/^#+ (.+)$/gm)].map(([, heading]) => heading ?? '')
  return new Set(
    headings.map(heading =>
      heading
        .toLowerCase()
        .replace(/[^\w\- ]/g, '')
        .replaceAll(' ', '-'),
    ),
  )
}
