/**
 * The broker's side of a *step* of a derived topic, which runs its query over some records of a source. It finds the schemas of the
 * records, and passes them with the records to the DuckDB child process of an SQL job.
 */
import { open, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { serialize } from 'node:v8'
import type { Layouts } from '../../../storage/flush/topic-schemas.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { timestampMsMax } from '../../../storage/limits.ts'
import { writeFully } from '../../../storage/objects/file-calls.ts'
import type { TopicLogConfig } from '../../../storage/partition/types.ts'
import type { Job } from '../job.ts'
import type { Config } from '../../config/settings.ts'
import type { DerivationStep, StepPart, StepResult, Target } from './calls.ts'
import type { Plan } from './plan.ts'
import { schemaMembersOf } from './schema-members.ts'
import type { SchemaMembers } from './schema-members.ts'
import { SourceSchemas } from './source-schemas.ts'

/** Runs work in a process of DuckDB. */
export type RunJob = <T>(work: (job: Job) => Promise<T>) => Promise<T>

export interface FetchedPart extends Omit<StepPart, 'bytes'> {
  readonly batches: readonly Uint8Array[]
}

export interface Evaluated extends Omit<StepResult, 'batches' | 'wanted'> {
  readonly batches: readonly (readonly [partition: number, batch: Uint8Array])[]
}

export type StepLimits = Pick<DerivationStep, 'target' | 'recordsMax' | 'failuresMax' | 'failuresBefore' | 'skipped' | 'explains'>

/** `DerivationStep.options`. `known` says what a star stands for. */
export type StepOptions = Omit<SourceSchemas['options'], 'known'> & { readonly known: SchemaMembers; readonly documentBytesMax: number }

/** A margin for timestamps: one that is accepted during the evaluation must still be accepted when its row is produced. */
const SLACK_MS = 60_000

export class Evaluator {
  readonly schemas: SourceSchemas
  readonly #fixed: Pick<DerivationStep, 'plan' | 'source' | 'sourceId'>
  readonly #documentBytesMax: number
  #known: SchemaMembers | undefined

  constructor(plan: Plan, source: number, topic: Pick<TopicRecord, 'id' | 'name'>, layouts: Layouts, config: Config) {
    this.#fixed = { plan, source, sourceId: topic.id }
    // DuckDB needs about twelve times the size of a JSON text to parse it. A record beyond that fails alone, and does not stop the topic.
    this.#documentBytesMax = Math.min(Math.max(config['sql.memory.bytes'] / 16, 16 * 2 ** 20), 64 * 2 ** 20)
    this.schemas = new SourceSchemas(plan, source, topic.name, layouts, config)
  }

  /** The parts must ascend by partition. Rejects with the errors of `run`, or if the schema registry does not answer. */
  async evaluate(fetched: readonly FetchedPart[], limits: StepLimits, run: RunJob): Promise<Evaluated> {
    const input = fetched.flatMap(({ batches }) => batches)
    const parts = fetched.map(({ batches, ...part }) => ({ ...part, bytes: batches.reduce((sum, { length }) => sum + length, 0) }))
    const files = { input: 'step input', output: 'step output' }
    for (await this.schemas.begin(); ;) {
      const options = serialize(this.#options()).toString('base64')
      const { wanted, output, ...result } = await run(async job => {
        await writePieces(join(job.folder, files.input), input)
        const answer = await job.derive('evaluate', { ...this.#fixed, ...limits, ...files, parts, options })
        return { ...answer, output: answer.batches.length === 0 ? null : await readFile(join(job.folder, files.output)) }
      })
      let at = 0
      if (wanted.length === 0)
        return { ...result, batches: result.batches.map(([partition, size]) => [partition, output!.subarray(at, (at += size))]) }
      await this.schemas.find(wanted)
    }
  }

  #options(): StepOptions {
    const [{ known, ...options }, { copies = [] }] = [this.schemas.options, this.#fixed.plan.sources[this.#fixed.source]!]
    this.#known ??= schemaMembersOf(new Set(copies.flatMap(({ members, path }) => (members === undefined ? [] : path[0]!))), known)
    return { ...options, known: this.#known, documentBytesMax: this.#documentBytesMax }
  }
}

async function writePieces(path: string, pieces: readonly Uint8Array[]): Promise<void> {
  await using file = await open(path, 'w')
  await writeFully(file.fd, pieces)
}

export function targetOf(partitions: number, config: TopicLogConfig, nowMs: number): Target {
  const { timestampType, timestampBeforeMaxMs, timestampAfterMaxMs } = config
  const beforeMs = Math.max(timestampBeforeMaxMs / 2, timestampBeforeMaxMs - SLACK_MS)
  const [earliest, latest] = timestampType === 'LogAppendTime' ? [-Infinity, Infinity] : [nowMs - beforeMs, nowMs + timestampAfterMaxMs]
  return {
    partitions,
    isCompacted: config.compaction !== undefined,
    batchBytesMax: config.maxMessageBytes,
    timestampsMs: [Math.max(earliest, -timestampMsMax), Math.min(latest, timestampMsMax)],
  }
}
