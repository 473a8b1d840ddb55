/** Answers the calls for derived topics. A process loads only the part that it needs. */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { DeriveCall } from '../../derive/calls.ts'

export async function answerDerive(connection: DuckDBConnection, { name, input }: DeriveCall): Promise<unknown> {
  if (name === 'compile') return await (await import('./compile/compile.ts')).compile(connection, input)
  if (name === 'review') return await (await import('./compile/review.ts')).review(connection, input)
  if (name === 'survey') return await (await import('./compile/survey.ts')).survey(connection, input)
  const { evaluate } = await import('./step/evaluate.ts')
  return name === 'prepare' ? null : await evaluate(connection, input)
}
