/** The chart's rules, and their evaluation by promtool. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { parse } from 'yaml'
import { folderWith } from '../../support/certificates.ts'

export const RULE_FILE = join(import.meta.dirname, '../../../helm/bayou/files/alerts.yaml')
export const rules: { alert: string; expr: string }[] = parse(readFileSync(RULE_FILE, 'utf8')).groups.flatMap(group => group.rules)

/** `tests` have the format of `promtool test rules`. */
export async function assertRuleTests(t: TestContext, some: typeof rules, interval: string, tests: readonly object[]): Promise<void> {
  const folder = await folderWith(t, {
    'rules.json': JSON.stringify({ groups: [{ name: 'bayou', rules: some }] }),
    'tests.json': JSON.stringify({ rule_files: ['rules.json'], evaluation_interval: interval, tests }),
  })
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', join(folder, 'tests.json')], { encoding: 'utf8' })
  assert.equal(status, 0, stdout + stderr)
}
