/** Prints the results of a scene, with the versions side by side. */
import type { Figures } from './checker.ts'
import type { Difference } from './comparison.ts'
import type { Result } from './play.ts'
import type { Scene } from './scenes.ts'
import type { Target } from './targets.ts'

export interface Version {
  readonly name: string
  /** The last run, by the name of the scene. */
  readonly results: Map<string, Result>
}

const HEADINGS = ['records', 'errors', 'stuck', 'pause s', 'lost', 'doubled', 'reordered']
const HEADER = HEADINGS.join(' ')

const isWhole = (result: Result | undefined): result is Result => result?.isAsPlanned === true
const rounded = (value: number): string => (Number.isFinite(value) ? String(Number(value.toFixed(1))) : 'never')

/** A target that could not be measured is missed. */
export function judge(scene: Scene, target: Target, { results }: Version): { readonly isMet: boolean; readonly text: string } {
  const [result, baseline] = [results.get(scene.name), results.get(target.baseline ?? scene.name)]
  if (!isWhole(result) || !isWhole(baseline)) return { isMet: false, text: 'not measured' }
  const [value, bound] = target.measure(result, baseline)
  const isMet = value <= bound
  return { isMet, text: isMet ? `met: ${rounded(value)} ≤ ${rounded(bound)}` : `MISSED: ${rounded(value)} > ${rounded(bound)}` }
}

export function reportOf(scene: Scene, versions: readonly Version[], differences: readonly Difference[]): string {
  const resultOf = ({ results }: Version): Result => results.get(scene.name)!
  const row = (label: string, cell: (version: Version) => string): string =>
    [label.padEnd(33), ...versions.map(version => cell(version).padEnd(HEADER.length))].join(' | ').trimEnd()
  const kinds = [...new Set(versions.flatMap(version => Object.keys(resultOf(version).figures)))].sort()
  return [
    `${scene.name}: ${scene.about}`,
    row('', ({ name }) => name),
    row('', () => HEADER),
    ...kinds.map(kind => row(kind, version => cellOf(resultOf(version).figures[kind]))),
    ...scene.targets.map(target => row(target.what, version => judge(scene, target, version).text)),
    ...versions.flatMap(version => remarksOf(resultOf(version)).map(remark => `${version.name}: ${remark}`)),
    ...differences.map(({ text, reason }) => (reason === undefined ? `FAILED: ${text}` : `accepted: ${text}: ${reason}`)),
  ].join('\n  ')
}

function cellOf(figures: Figures | undefined): string {
  if (figures === undefined) return ''
  const { records, errors, stuck, pauseSeconds, lost, doubled, reordered } = figures
  const values = [records, errors, stuck, pauseSeconds.toFixed(1), lost, doubled, reordered]
  return values.map((value, i) => String(value).padStart(HEADINGS[i]!.length)).join(' ')
}

function remarksOf({ isAsPlanned, measures, alerts, errors, violations }: Result): string[] {
  return [
    ...(isAsPlanned ? [] : ['the scene did not go as planned: its scene.log has the leaders']),
    ...(measures.storePauseSeconds === undefined ? [] : [`a plain S3 writer paused for ${rounded(measures.storePauseSeconds)} s`]),
    ...(alerts.length > 0 ? [`alerts, pending or firing: ${alerts.join(', ')}`] : []),
    ...errors.map(error => `error of ${error.slice(0, 160)}`),
    ...violations.map(violation => `FAILED: ${violation}`),
  ]
}
