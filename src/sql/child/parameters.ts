/**
 * Binds the parameters of a statement. Each becomes a constant where DuckDB's parser has found it, because a statement with open
 * parameters has no plan that tells which files it needs.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { Parameter, StatementParameters } from '../calls.ts'
import { edited } from '../edits.ts'
import type { Edit } from '../edits.ts'
import { SqlError } from '../errors.ts'
import { folded, literal } from '../sql-text.ts'
import { syntaxOf, walk } from './syntax.ts'

/** A value counts for each place that takes it. */
const BOUND_LENGTH_MAX = 2_000_000
/** DuckDB's parser replaces these outside quotes, but it takes an apostrophe in a block comment for a quote. */
const UNICODE_SPACE = /[\u00a0\u2000-\u200f\u202f\u205f\u2060\u3000\ufeff]/

/** Rejects with SqlError if a parameter has no value, or a value no parameter. */
export async function withParameters(connection: DuckDBConnection, sql: string, given: StatementParameters): Promise<string> {
  const entries = Array.isArray(given) ? given.map((value, at) => [String(at + 1), value] as const) : Object.entries(given)
  const constants = new Map(entries.map(([name, value]) => [folded(name), constantOf(value)]))
  const syntax = await syntaxOf(connection, sql)
  const [edits, unused] = [new Map<number, Edit>(), new Set(constants.keys())]
  let length = 0
  walk(syntax.statement, node => {
    if (node.class !== 'PARAMETER') return
    const name = folded(String(node['identifier']))
    const [span, text] = [syntax.spanOf(node)!, constants.get(name)]
    if (text === undefined)
      throw new SqlError('invalid', `the parameter $${name} has no value`, 'Pass it with --param, or params in the API.')
    if ((length += text.length) > BOUND_LENGTH_MAX) throw new SqlError('invalid', 'the parameters have more than 2,000,000 characters')
    edits.set(span.start, { ...span, text })
    unused.delete(name)
  })
  for (const name of unused) throw new SqlError('invalid', `the statement has no parameter $${name}`)
  return edited(sql, [...edits.values()]).sql
}

function constantOf(value: Parameter): string {
  if (Array.isArray(value)) return `[${value.map(constantOf).join(', ')}]`
  if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER)
    throw new SqlError('invalid', 'a parameter is a number beyond 2^53, which JSON may have rounded', 'Pass it as a string.')
  if (typeof value === 'string' && UNICODE_SPACE.test(value)) return `decode(unhex('${Buffer.from(value).toString('hex')}'))`
  return `(${typeof value === 'string' ? literal(value) : String(value)})`
}
