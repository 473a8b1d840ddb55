/** Limits of SQL queries, each of which runs in a process of its own. */
import { integer, text } from './setting.ts'

const MiB = 1024 * 1024
const GiB = 1024 * MiB

export const sqlSettings = {
  'sql.queries.max': integer(
    1,
    0,
    64,
    'Maximum number of concurrent SQL queries, each in its own single-threaded process. Unless it is set, the broker raises it to one for each core, at most 4, as far as their sql.memory.bytes fit into half of its memory. Up to 16 more are queued. 0 disables SQL.',
  ),
  'sql.timeout.ms': integer(
    30_000,
    100,
    3_600_000,
    'Query timeout in milliseconds. It applies separately to running and to waiting in the queue.',
  ),
  'sql.memory.bytes': integer(
    512 * MiB,
    256 * MiB,
    1024 * GiB,
    'Resident memory limit of a query process, in bytes. A process that reaches it is terminated. Sorts, joins and aggregations spill to disk well before that.',
  ),
  'sql.scan.bytes.max': integer(GiB, 0, 1024 * GiB, 'Maximum bytes of table data that a query may copy to its scratch directory.'),
  'sql.spill.bytes.max': integer(GiB, 0, 1024 * GiB, 'Maximum bytes that a query may spill to its scratch directory.'),
  'sql.scratch.dir': text(
    '',
    /^[^\0]*$/,
    'a path',
    "Parent directory of the query scratch directories. If empty, the system's temporary directory is used.",
  ),
}
