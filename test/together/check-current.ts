/** What `current.<topic>` and the current-state table may have. */
import { checkFields, described, query } from './check-records.ts'
import type { Table } from './check.ts'
import { age, hasCurrentTable, historiesOf } from './model.ts'
import type { Sent, Topic } from './model.ts'
import { Violation } from './run.ts'
import type { Held, Run } from './run.ts'
import type { Row } from './world.ts'

const UPSERT_MS_MAX = 120_000
/** These warnings end by themselves. */
const PASSING = /not merged into its table yet|may lack values until|its table is not made yet/
/** Writers of two versions take turns, which looks so. It excuses no row. */
const RETURNED = /"extra" was dropped and added again|bayou table accept/
/** The refusal of a topic without a current-state table whose records have left. */
const LOST = /retention or DeleteRecords has removed records/
const DIFFERS = /differs from|may differ|may lack keys/

export async function checkCurrent(run: Run, held: Held): Promise<void> {
  const { cluster, topic } = held
  if (topic.records.length === 0) return
  const found = await run.eventually(UPSERT_MS_MAX, async () => {
    const answer = await query(held, `SELECT * FROM current.${topic.name}`).catch((error: unknown) => {
      age(topic, run.nowMs)
      const mayHaveLost = topic.records.some(({ gone, mayLeave, mayBeHidden }) => gone !== null || mayLeave.length > 0 || mayBeHidden)
      if (error instanceof Violation && LOST.test(error.message) && mayHaveLost && !hasCurrentTable(topic)) return null
      throw error
    })
    if (answer === null) return null
    const plain = await cluster.api('POST', '/sql', { sql: `SELECT * FROM current.${topic.name}` })
    const flaw = answer.warnings.find(warning => warning.includes('differs from'))
    if (flaw !== undefined && plain.body.code !== 'INCOMPLETE') throw new Violation('a flawed current state is served', flaw)
    const passing = answer.warnings.find(warning => PASSING.test(warning))
    if (passing !== undefined && topic.records.some(({ gone }) => gone === null)) throw new Violation('a passing warning stays', passing)
    return { ...answer, warnings: answer.warnings.filter(warning => !RETURNED.test(warning)) }
  })
  if (found === null) return
  const { rows, warnings } = found
  age(topic, run.nowMs)
  const isWarned = warnings.some(warning => DIFFERS.test(warning))
  // Without a table, only the rows of a database can differ from those of the topic.
  const mayDiffer = hasCurrentTable(topic) ? topic.currentMayDiffer : topic.kind === 'debezium'
  // A row of an earlier format may have no column that names its record.
  const isNameless = (row: Row): boolean => !hasTimestamp(row) && row['n'] === null
  if (isWarned && (mayDiffer || rows.some(isNameless))) return checkNoneErased(topic, rows)
  // A topic that is empty when it becomes bytes keeps its columns, and new rows leave them NULL. The earlier release only warns of that.
  const mayKeepColumns = topic.configs['bayou.value.format'] === 'bytes' && topic.records.some(({ gone }) => gone !== null)
  if (mayKeepColumns && rows.some(isNameless) && warnings.some(warning => warning.includes('NULL in its column')))
    return checkNoneErased(topic, rows)
  checkRows('current in SQL', topic, rows, warnings)
  if (!hasCurrentTable(topic)) return
  await run.eventually(UPSERT_MS_MAX, async () => {
    const { current, currentFlaws = [] } = await cluster.get<Table>(`/topics/${topic.name}/table`)
    const stored = current!.version === null ? [] : await run.world.runJob({ op: 'rows', table: current!.location })
    // SQL reads such rows from their messages, and other engines are told by a flaw.
    if (mayKeepColumns && stored.some(isNameless) && currentFlaws.some(flaw => flaw.includes('the format is bytes')))
      return checkNoneErased(topic, stored)
    checkRows('the current-state table', topic, stored, warnings)
  })
}

function recordOf({ records }: Topic, row: Row): Sent | undefined {
  return records.find(({ timestamp, fields }) => (hasTimestamp(row) ? timestamp === row['timestamp'] : fields?.n === row['n']))
}

/** The rows of a database have none, also in a table that has got the columns of records since. */
function hasTimestamp(row: Row): boolean {
  return Number.isFinite(row['timestamp'])
}

function checkNoneErased(topic: Topic, rows: readonly Row[]): void {
  const erased = rows.map(row => recordOf(topic, row)).find(record => record?.gone === 'erased')
  if (erased !== undefined) throw new Violation('current in SQL has an erased record', described(topic, erased))
}

function checkRows(reader: string, topic: Topic, rows: readonly Row[], warnings: readonly string[]): void {
  const said = `; warnings: ${JSON.stringify(warnings)}`
  const mayLack = topic.configs['bayou.value.format'] !== 'auto' || warnings.length > 0
  const present = rows.map(row => {
    const record = recordOf(topic, row)
    if (record === undefined || record.key === null)
      throw new Violation(`${reader} has an unknown row`, `${topic.name}: ${JSON.stringify(row)}${said}`)
    if ('timestamp' in row && !hasTimestamp(row) && warnings.length === 0)
      throw new Violation(`${reader} mixes two formats without a warning`, described(topic, record))
    checkFields(reader, topic, record, row, mayLack)
    return record
  })
  const hasTable = hasCurrentTable(topic)
  for (const history of historiesOf(topic)) {
    const [row, second] = present.filter(record => history.includes(record))
    if (second !== undefined) throw new Violation(`${reader} has a key twice`, described(topic, second) + said)
    const allowed = allowedOf(history, hasTable)
    if (allowed.includes(row)) continue
    const what = row === undefined ? 'lacks a key' : row.gone === 'erased' ? 'has an erased record' : 'has a deleted or outdated row'
    const wanted = allowed.map(record => (record === undefined ? 'none' : described(topic, record))).join(' or ')
    throw new Violation(`${reader} ${what}`, `${row === undefined ? 'none' : described(topic, row)} in place of ${wanted}${said}`)
  }
}

/** The rows that a key may have; undefined for none. A table outlives retention and compaction. Without one, the rows of the topic's table count. */
function allowedOf(history: readonly Sent[], hasTable: boolean): (Sent | undefined)[] {
  const allowed: (Sent | undefined)[] = []
  let followsErased = false
  for (const record of history) {
    const { gone, fields, isDoubtful, isUpserted, mayLeave } = record
    followsErased ||= gone === 'erased'
    if (gone === 'erased' || (gone !== null && !hasTable)) continue
    allowed.push(fields === null ? undefined : record)
    const mayNotCount = hasTable ? isDoubtful || (gone === 'deleted by another program' && !isUpserted) : mayLeave.includes('retention')
    // After an erasure, a table gets the row of an earlier record only if the topic still has that.
    if (!mayNotCount && !(followsErased && (gone !== null || mayLeave.length > 0))) return allowed
  }
  return [...allowed, undefined]
}
