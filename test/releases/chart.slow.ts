/** The values of the previous release's chart still render, also with `helm upgrade --reuse-values`. */
import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { parse, stringify } from 'yaml'
import { chart, noHelm, render, renderChart } from '../helm/rendered.ts'
import { folderOf, lastRelease } from './releases.ts'

type Values = Record<string, unknown>
const valuesOf = (path: string): Values => parse(readFileSync(path, 'utf8')) as Values
const isMap = (value: unknown): value is Values => typeof value === 'object' && value !== null && !Array.isArray(value)

/** As helm puts the user's values over those of a chart. */
function merged(base: Values, over: Values): Values {
  const values = { ...base }
  for (const [name, value] of Object.entries(over)) values[name] = isMap(value) && isMap(base[name]) ? merged(base[name], value) : value
  return values
}

describe(`the chart values of ${lastRelease.name}`, { skip: noHelm, concurrency: 2 }, () => {
  const folder = join(folderOf(lastRelease), 'test', 'helm', 'values')
  for (const file of readdirSync(folder)) {
    test(file, async t => {
      const work = mkdtempSync(join(tmpdir(), 'bayou-chart-'))
      t.after(() => rmSync(work, { recursive: true }))
      const defaults = join(folderOf(lastRelease), 'helm', 'bayou', 'values.yaml')
      const given = valuesOf(join(folder, file))
      assert.ok((await render(join(folder, file))).config.store !== '')

      // --reuse-values renders the new templates with the values.yaml of the old chart.
      cpSync(chart, join(work, 'chart'), { recursive: true })
      cpSync(defaults, join(work, 'chart', 'values.yaml'))
      const reused = await renderChart(join(work, 'chart'), join(folder, file))
      writeFileSync(join(work, 'all.yaml'), stringify(merged(valuesOf(defaults), given)))
      assert.deepEqual(reused.manifests, (await render(join(work, 'all.yaml'))).manifests)
    })
  }
})
