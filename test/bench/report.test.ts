/** The document that is made from the JSON of a run: its tables, ratios, targets and plots match the measurements. */
import assert from 'node:assert/strict'
import { mkdir, mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import type { TestContext } from 'node:test'
import { chooseCases } from '../../bench/cases/all.ts'
import { p50, p99 } from '../../bench/cases/case.ts'
import { renderKeyFigures } from '../../bench/key-figures.ts'
import { renderPublishedFigures } from '../../bench/published-figures.ts'
import { merge, replacePart, writeKeyFigures, writeReport } from '../../bench/report.ts'
import type { Report, Result } from '../../bench/results.ts'
import type { Numbers } from '../../bench/stats.ts'
import { spreads } from '../../bench/stats.ts'
import { niceStep } from '../../bench/svg.ts'
import { renderTables } from '../../bench/tables.ts'
import type { Subject } from '../../bench/target.ts'
import { renderTargets } from '../../bench/targets.ts'

describe('report of the bench', () => {
  it('sets the subjects side by side with the ratio of their medians', () => {
    const text = renderTables(
      report([
        result('bursts-10k', 'bayou', [{ p99Ms: 30 }, { p99Ms: 10 }, { p99Ms: 20 }]),
        result('bursts-10k', 'kafka', [{ p99Ms: 10 }]),
      ]),
    )
    assert.match(text, /^\| case \| figure \| Bayou \| Apache Kafka \| Bayou \/ Apache Kafka \|$/m)
    assert.match(text, /^\| `bursts-10k` \| p99, ms \| 20 \(10 … 30\) \| 10 \| 2 × \|$/m)
    assert.doesNotMatch(text, /NaN|undefined|^\|.*\| p50, ms \|/m)
  })

  it('a ratio of subjects that ran in turns is the median of the ratios of the turns', () => {
    const turns = (subject: Subject, ms: number[]): Result =>
      result(
        'bursts-10k',
        subject,
        ms.map(p99Ms => ({ p99Ms })),
      )
    const text = renderTables(report([turns('bayou', [10, 20, 90]), turns('kafka', [5, 40, 30])]))
    assert.match(text, /^\| `bursts-10k` \| p99, ms \|.* \| 2 × \|$/m)
  })

  it('tells what has no figures instead of leaving it out', () => {
    const failed: Result = { ...result('bursts-250k', 'nisshi', []), error: '3 of 7 records arrived\nmore' }
    const text = renderTables(report([result('bursts-250k', 'bayou', [{ p99Ms: 30 }]), failed]))
    assert.match(text, /`bursts-250k` on minio, Nisshi: 3 of 7 records arrived$/m)
    assert.doesNotMatch(text, /Bayou \/ Nisshi/)
  })

  it('judges a target by all figures that were measured, and leaves the cell empty where none was', () => {
    const good = renderTargets(report([result('bursts-10k', 'bayou', [{ p50Ms: 12, p99Ms: 33 }])]))
    assert.match(row(good, 'end to end'), /\| 10k p50 12 ms, p99 33 ms \| yes \|  \|  \|$/)
    const bad = renderTargets(
      report([result('bursts-10k', 'bayou', [{ p50Ms: 12, p99Ms: 33 }]), result('bursts-70k', 'bayou', [{ p50Ms: 12, p99Ms: 61 }])]),
    )
    assert.match(row(bad, 'end to end'), /\| no \|  \|  \|$/)
    assert.match(row(good, 'memory'), /MB \|  \|  \|  \|  \|$/)
  })

  it('has a column for MinIO in memory, and asks what is asked of S3 of S3', () => {
    const elsewhere = { ...result('bursts-10k', 'bayou', [{ p50Ms: 30, p99Ms: 33 }]), store: 'minio-memory' as const }
    const s3 = { ...result('smooth-10k', 'bayou', [{ p99Ms: 100, lanePutsPerSecond: 30 }]), store: 's3-standard' as const }
    const text = renderTargets(report([result('bursts-10k', 'bayou', [{ p50Ms: 12, p99Ms: 33 }]), elsewhere, s3]))
    assert.match(row(text, 'end to end'), /p50 12 ms, p99 33 ms \| yes \| 10k p50 30 ms, p99 33 ms \| no \|$/)
    assert.match(row(text, 'simulated S3 Standard'), /\| 30 PUTs\/s, smooth-10k p99 100 ms \| yes \|  \|  \|$/)
  })

  it('judges key figures by their ratio to Kafka', () => {
    const judged = (ours: number): string => {
      const kafka = result('transactions-1', 'kafka', [{ transactionsPerSecond: 40 }])
      return row(renderKeyFigures(report([result('transactions-1', 'bayou', [{ transactionsPerSecond: ours }]), kafka])), 'transactions')
    }
    assert.match(judged(60), /1\.5 × \| yes \|/)
    assert.match(judged(20), /0\.5 × \| no \|/)
  })

  it('key figures leave out the targets and stores that the run lacks', () => {
    const text = renderKeyFigures(report([result('many-partitions-1000', 'bayou', [{ p99Ms: 40 }])]))
    const [head, , ...rows] = text.split('\n')
    assert.equal(head, '| figure | target | on MinIO | met |')
    assert.deepEqual(rows, [row(text, '1,000 partitions')])
  })

  it("the published table has Kafka's figure and the ratio, each with its range, and only what was measured three times", () => {
    const rates = (subject: Subject, ...all: number[]) =>
      result(
        'transactions-1',
        subject,
        all.map(transactionsPerSecond => ({ transactionsPerSecond })),
      )
    const others = [result('latency', 'bayou', thrice({ p50Ms: 2 })), result('latency-kafkajs', 'bayou', [{ p50Ms: 2 }, { p50Ms: 3 }])]
    const text = renderPublishedFigures(report([rates('bayou', 60, 50, 80), rates('kafka', 40, 50, 40), ...others]))
    assert.deepEqual(text.split('\n').slice(2), [
      '| **Transactions a second** | | | |',
      '| of one record, one after the other | 60 (50 … 80) | 40 (40 … 50) | 1.5 (1 … 2) |',
      '| **Until acknowledged, p50 in ms** | | | |',
      '| one record after the other | 2 |  |  |',
    ])
  })

  /** A checkout with the two pages, whose generated parts are `old`. */
  async function checkout(t: TestContext) {
    const root = await mkdtemp(join(tmpdir(), 'bayou-report-'))
    t.after(() => rm(root, { recursive: true, force: true }))
    const [docs, json] = [join(root, 'docs'), join(root, 'run.json')]
    const [page, details] = [join(docs, 'PERFORMANCE.md'), join(root, 'bench', 'README.md')]
    const part = (name: string): string => `<!-- ${name}: generated -->\nold ${name}\n<!-- ${name}: end -->\n`
    await Promise.all([mkdir(docs), mkdir(join(root, 'bench'))])
    await writeFile(page, `# Title\n${part('key figures')}middle\n${part('costs')}last words\n`)
    await writeFile(details, `${part('details')}last words\n`)
    return { root, docs, json, page, details }
  }

  it('writes the documents and the plots, and keeps what people wrote', async t => {
    const { root, docs, json, page, details } = await checkout(t)
    const rates = ['bursts-10k', 'bursts-70k'].map(name => result(name, 'bayou', [{ p50Ms: 10, p99Ms: 20 }]))
    await writeFile(json, JSON.stringify(report([...rates, result('latency', 'bayou', thrice({ p50Ms: 2, ratioP50: 1.5 }))])))
    await writeReport([json], root)
    assert.match(await readFile(join(root, 'report.md'), 'utf8'), /^\| end to end[^]*performance\/bursts\.svg[^]*^\| `latency` \|/m)
    await writeKeyFigures([json], root)
    const text = await readFile(page, 'utf8')
    assert.match(text, /^# Title\n[^]*middle\n[^]*last words\n$/)
    assert.doesNotMatch(text, /old key figures/)
    assert.match(await readFile(details, 'utf8'), /^\| one record after the other \| 1.5 \|[^]*last words/m)
    const files = await readdir(join(docs, 'performance'))
    assert.deepEqual(files.toSorted(), ['bursts.svg', 'latency.svg'])
    for (const file of files) {
      assert.ok(text.includes(`](performance/${file})`), file)
      const svg = await readFile(join(docs, 'performance', file), 'utf8')
      assert.match(svg, /^<svg [^]*<\/svg>\n$/)
      assert.doesNotMatch(svg, /NaN|Infinity|undefined/)
    }
  })

  it('a run without a row of the first table leaves that and its plots as they are', async t => {
    const { root, docs, json, page } = await checkout(t)
    await writeFile(json, JSON.stringify(report([result('events-zstd', 'bayou', thrice({ ratioCpu: 1.2 }))])))
    await writeKeyFigures([json], root)
    assert.match(await readFile(page, 'utf8'), /^old key figures[^]*^Run of 2026-01-02[^]*^\| with zstd, over that without \| 1.2 \|/m)
    assert.deepEqual(await readdir(docs), ['PERFORMANCE.md'])
  })

  it('a run with all tables is described once', async t => {
    const { root, json, page } = await checkout(t)
    const parts = ['run', 'key figures', 'costs', 'kinds', 'bucket', 'waiting']
    await writeFile(page, parts.map(name => `<!-- ${name}: generated -->\n<!-- ${name}: end -->\n`).join(''))
    const rates = (speed: number) => thrice({ megabytesPerSecond: speed, replayMegabytesPerSecond: 4 * speed })
    const onS3 = [result('bucket-replay', 'bayou', rates(1)), result('waiting-kafka-go', 'bayou', thrice({ recordsPerSecond: 1 }))]
    const onMinio = ['produce-1k', 'events-table', 'kinds-wide'].map(name => result(name, 'bayou', rates(50)))
    const results = [...onMinio, result('kinds-wide', 'kafka', rates(100)), ...onS3.map(one => ({ ...one, store: 's3' as const }))]
    await writeFile(json, JSON.stringify(report(results)))
    await writeKeyFigures([json], root)
    const text = await readFile(page, 'utf8')
    assert.deepEqual(text.match(/^Run of [^,]*/gm), ['Run of 2026-01-02 with Bayou 1.2.3 at commit abc'])
    assert.match(text, /^\| 120 fields \| 50 \| 100 \| 0.5 \| 200 \| 400 \| 0.5 \|/m)
  })

  it('shows a broker that was given by its address', () => {
    const text = renderTables(report([result('bursts-10k', 'bayou', [{ p99Ms: 30 }]), result('bursts-10k', 'other', [{ p99Ms: 10 }])]))
    assert.match(text, /^\| `bursts-10k` \| p99, ms \| 30 \| 10 \| 3 × \|$/m)
  })

  it('later runs take the place of earlier figures of the same case', () => {
    const merged = merge([
      report([result('latency', 'bayou', [{ p50Ms: 2 }]), result('latency', 'kafka', [{ p50Ms: 1 }])]),
      report([result('latency', 'bayou', [{ p50Ms: 3 }])]),
    ])
    assert.deepEqual(
      merged.results.map(({ subject, repeats }) => [subject, repeats[0]?.['p50Ms']]),
      [
        ['bayou', 3],
        ['kafka', 1],
      ],
    )
  })

  it('a document without a place for the figures is refused', () => {
    assert.throws(() => replacePart('# Title\n', 'figures', ''), /no place/)
  })

  it('steps of an axis are 1, 2 or 5 times a power of ten', () => {
    assert.deepEqual([0.03, 1, 1.1, 3, 26, 70].map(niceStep), [0.05, 1, 2, 5, 50, 100])
  })
})

describe('choice of cases', () => {
  it('a whole name is that case, the beginning of names all that are not on request', () => {
    assert.deepEqual(names('latency|produce-1k'), ['latency', 'produce-1k'])
    assert.deepEqual(names('sql-small'), ['sql-small'])
    assert.deepEqual(names('events'), ['events-table', 'events-zstd', 'events-replay'])
  })

  it('what names nothing fails with the list, and an empty alternative names nothing more', () => {
    for (const wrong of ['nothing', 'latency|nothing', '', '|']) assert.throws(() => names(wrong), /none of latency, /)
    assert.deepEqual(names('latency|'), ['latency'])
  })

  it('names are unique, and Bayou takes part in every case', () => {
    const all = chooseCases('.*')
    assert.equal(new Set(all.map(({ name }) => name)).size, all.length)
    assert.ok(all.every(({ subjects, stores }) => subjects.includes('bayou') && stores.length > 0))
    assert.ok(names(null).length < all.length)
  })
})

function row(text: string, start: string): string {
  return text.split('\n').find(line => line.startsWith(`| ${start}`)) ?? ''
}

function thrice(numbers: Numbers): Numbers[] {
  return [numbers, numbers, numbers]
}

function names(pattern: string | null): readonly string[] {
  return chooseCases(pattern).map(({ name }) => name)
}

function result(name: string, subject: Subject, repeats: readonly Numbers[]): Result {
  return { store: 'minio', subject, name, theme: 'Latency', about: name, columns: [p99, p50], repeats, spreads: spreads(repeats) }
}

function report(results: readonly Result[]): Report {
  const putMs = { count: 1, min: 1, p50: 1, p90: 1, p99: 1, p999: 1, max: 1 }
  return {
    startedAt: '2026-01-02T03:04:05.000Z',
    version: '1.2.3',
    commit: 'abc',
    seconds: 60,
    quick: false,
    node: 'v24',
    machine: { cpu: 'a processor', cores: 2, memoryGb: 8, kernel: '6.1', loadAverage: [0, 0, 0] },
    limits: { minio: { putMs, putMegabytesPerSecond: 100 } },
    results,
  }
}
