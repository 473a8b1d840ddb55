/** A table gives its columns to the first fields with values, so those of a wide star would crowd out the ones that the query names (ADR 24). */
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import type { Config } from '../../config/settings.ts'
import { logConfigOf } from '../../topics/topic-log-config.ts'
import type { Definition } from '../../sql/derive/calls.ts'
import { writesEnvelopes } from '../deletes.ts'

const COLUMNS = 'bayou.value.columns.max'
const COLUMNS_MAX = 1000
/** Leaves room for the further columns of a field, such as those for values of another type. */
const RESERVE = 1.25
const LISTED_MAX = 20

/** Returns the config with which each field gets a column, if the topic needs one and has none of its own. */
export function roomFor(definition: Definition, configs: TopicRecord['configs'], config: Config): Record<string, string> {
  if (configs[COLUMNS] !== undefined || crowdedIn(definition, configs, config).length === 0) return {}
  return { [COLUMNS]: String(Math.min(COLUMNS_MAX, Math.ceil(RESERVE * definition.findings.leaves.length))) }
}

export function limitWarnings(definition: Definition, configs: TopicRecord['configs'], config: Config): string[] {
  const names = crowdedIn(definition, configs, config).slice(0, LISTED_MAX).join(', ')
  const cure = `Raise ${COLUMNS}, up to ${COLUMNS_MAX}, or select fewer fields.`
  return names === ''
    ? []
    : [`The rows have ${definition.findings.leaves.length} fields, so ${names} may get no column in the table. ${cure}`]
}

function crowdedIn({ plan, findings: { leaves } }: Definition, configs: TopicRecord['configs'], config: Config): string[] {
  if (leaves.length <= (logConfigOf(configs, config).values?.columnsMax ?? Infinity)) return []
  const starred = plan.sources.flatMap(({ copies = [] }) =>
    copies.flatMap(({ member, members }) => (members ? plan.members?.[member] : [])),
  )
  // Change events get columns beyond the limit.
  if (starred.length === 0 || writesEnvelopes(plan)) return []
  return [...new Set(leaves.map(({ path }) => path[0]!))].filter(name => !starred.includes(name))
}
