/** Finds the functions of DuckDB whose result does not follow from one record alone, for the checks of a derived topic's query. */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { Application } from '../bound-plan.ts'

export interface Functions {
  /** Clocks, random values and the state of the session. */
  readonly unstable: ReadonlySet<string>
  readonly aggregates: ReadonlySet<string>
  readonly unnesting: ReadonlySet<string>
}

/** They read the clock, although DuckDB does not say so of all their forms. */
const CLOCKS = ['age', 'ago', 'pg_timezone_names']
/** Names that DuckDB treats as function calls unless a column has that name. */
export const keywords: ReadonlySet<string> = new Set([
  ...['date', 'time', 'timestamp', 'user', 'role', 'catalog', 'schema'].map(name => `current_${name}`),
  'localtime',
  'localtimestamp',
  'session_user',
  'user',
])

let known: Promise<Functions> | undefined

export function functionsOf(connection: DuckDBConnection): Promise<Functions> {
  return (known ??= listFunctions(connection))
}

/** Whether a statement converts a time of day into a time zone, which uses the offset that the zone has today. */
export function readsTodaysOffset(applications: readonly Application[]): boolean {
  return applications.some(({ name, result }) => name === 'timezone' && /^TIME[ _]/.test(result!.id))
}

async function listFunctions(connection: DuckDBConnection): Promise<Functions> {
  const sql = 'SELECT DISTINCT lower(function_name), function_type, stability::VARCHAR, lower(macro_definition) FROM duckdb_functions()'
  const all = (await connection.runAndReadAll(sql)).getRows() as [
    name: string,
    type: string,
    stability: string | null,
    macro: string | null,
  ][]
  const namesOf = (test: (row: (typeof all)[number]) => boolean): string[] => all.filter(test).map(([name]) => name)
  const withMacros = (names: readonly string[]): Set<string> => {
    const found = new Set(names)
    const isFound = ([, called, word]: RegExpExecArray): boolean => found.has(called ?? (keywords.has(word!) ? word! : ''))
    for (let before = 0; before < found.size;) {
      before = found.size
      for (const [name, , , macro] of all) if (macro?.matchAll(/(\w+)"?\(|(\w+)/g).some(isFound) === true) found.add(name)
    }
    return found
  }
  const scalars = new Set(namesOf(([, type]) => type === 'scalar'))
  // The overloads for times with a zone, such as those of `+` and `year`, depend only on the setting TimeZone, which is locked.
  const consistent = new Set([...namesOf(([, , stability]) => stability === 'CONSISTENT'), 'error'])
  const unstable = namesOf(([name, , stability]) => stability !== null && !consistent.has(name))
  return {
    unstable: withMacros([...unstable, ...CLOCKS, ...keywords]),
    aggregates: withMacros(namesOf(([name, type]) => type === 'aggregate' && !scalars.has(name))),
    unnesting: withMacros(['unnest', 'unlist']),
  }
}
