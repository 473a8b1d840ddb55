/** Each feature through the interface that users call, beside the tool that they would pick instead. interfaces.py does the work. */
import { join } from 'node:path'
import { runToEnd } from '../peers/processes.ts'
import type { Numbers } from '../stats.ts'
import type { Case, Column } from './case.ts'
import { bayouAlone } from './case.ts'

const column = (key: string, title: string, unit = '×'): Column => ({ key, title, unit, better: 'lower' })

export const interfacesCase: Case = {
  name: 'interfaces',
  theme: 'Interfaces',
  about: 'commands, SQL and background jobs on a million records: the CPU time of client and broker, over that with another tool',
  subjects: bayouAlone,
  stores: ['dir'],
  needs: 'python',
  columns: [
    column('produce', '`produce`, over kcat'),
    column('produceFile', '`produce` of a file of JSON Lines, over kcat'),
    column('csv', '`produce` of CSV, over DuckDB piped to kcat'),
    column('array', 'the same for a JSON array'),
    column('parquet', 'the same for Parquet'),
    column('gzip', '`produce` of gzipped JSON Lines, over gzip piped to kcat'),
    column('encode', '`produce` that encodes Avro, over kafkajs with avsc'),
    column('decode', '`consume` that decodes it, over kafkajs with avsc'),
    column('consume', '`consume`, over kcat'),
    column('group', '`consume` up to an offset and for a group, over kcat'),
    column('copy', '`copy`, over kcat piped to kcat'),
    column('sqlTable', '`sql` as a table of 60,000 rows, over DuckDB with its start'),
    column('sqlPipe', '`sql` into a pipe, over DuckDB with its start'),
    column('topics', '`topics list`, over the start of Node'),
    column('limitSeconds', 'SQL with `LIMIT 10` on a topic of bytes', 'CPU s'),
    column('groupBy', 'a repeated `GROUP BY` on it, over DuckDB'),
    column('value', 'rebuilding `value` in SQL, over `to_json` in DuckDB'),
    column('twoQueries', 'wall time of two queries at once, over one'),
    column('search', 'wall time of a search beside 50 writes a second, over that on an idle broker'),
    column('searchAckMs', 'p99 of these writes', 'ms'),
    column('queryAckMs', 'the same beside queries', 'ms'),
    column('exportAckMs', 'the same beside an export', 'ms'),
    column('attached', 'consuming an attached table with keys and four partitions, over DuckDB to JSON'),
    column('derived', 'a derived filter on a backlog, over a kafkajs loop'),
    column('backfill', 'a backfill, over DuckDB'),
    column('current', 'building a current-state table, over DuckDB'),
    column('compaction', 'compaction by key, over DuckDB'),
  ],
  async run(context) {
    if (context.store.name !== 'dir') throw new Error('this case needs --store dir')
    const target = await context.start({
      args: ['--group-initial-rebalance-delay-ms', '0', '--sql-timeout-ms', '300000', '--log-cleaner-backoff-ms', '500'],
    })
    const broker = [target.address, new URL(target.http!).host, String(target.pid), target.store]
    const args = [join(import.meta.dirname, 'interfaces.py'), process.execPath, ...broker, String(context.quick ? 10_000 : 1_000_000)]
    const output = await runToEnd(context.python(), args, { timeoutMs: 3_600_000 })
    await target.stop()
    return JSON.parse(output.trim().split('\n').at(-1)!) as Numbers
  },
}
