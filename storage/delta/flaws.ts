/**
 * Table properties that tell every reader what a table lacks. Each has one flaw per line, with the remedy after the last semicolon. A table
 * without flaws does not have the property.
 */
import type { Metadata } from './actions.ts'

/** The reasons why the current state of a topic may differ from the rows of its source database. */
export const currentFlawsProperty = 'bayou.current.flaws'
/** Which values of messages the columns lack (`column-flaws.ts`). */
export const columnFlawsProperty = 'bayou.column.flaws'

export type FlawsProperty = typeof currentFlawsProperty | typeof columnFlawsProperty
export type FlawsProperties = Readonly<Partial<Record<FlawsProperty, string>>>

export function flawsIn({ configuration }: Metadata, property: FlawsProperty): string[] {
  return configuration[property]?.split('\n') ?? []
}

/** Returns `metadata` itself if it has just these flaws, so that a commit has no needless `metaData` action. */
export function withFlawsIn(metadata: Metadata, property: FlawsProperty, flaws: readonly string[]): Metadata {
  const { [property]: before = '', ...others } = metadata.configuration
  const text = flaws.join('\n')
  return text === before ? metadata : { ...metadata, configuration: text === '' ? others : { ...others, [property]: text } }
}

export function flawsPropertiesOf({ configuration }: Metadata): FlawsProperties {
  const present = [currentFlawsProperty, columnFlawsProperty].filter(property => typeof configuration[property] === 'string')
  return Object.fromEntries(present.map(property => [property, configuration[property]]))
}

/** Divides the text of a flaw for display. */
export function partsOfFlaw(text: string): { readonly problem: string; readonly remedy: string } {
  const end = text.lastIndexOf(';')
  return { problem: text.slice(0, end), remedy: text.slice(end + 2) }
}

/** Lists the first ten names, in quotes. */
export function namesOf(columns: readonly string[]): string {
  const shown = columns.slice(0, 10).map(name => JSON.stringify(name))
  return shown.join(', ') + (columns.length > shown.length ? ' and others' : '')
}
