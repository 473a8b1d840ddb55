/** A broker on a store of a fixture, with its clients. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { httpClient } from '../../src/contract/http-client.ts'
import type { Api } from '../../src/contract/routes.ts'
import { output } from '../cli/support.ts'
import { caughtUp, consumed } from '../derive/support.ts'
import { Target } from '../link/support.ts'
import { RestClient } from '../schemas/support.ts'
import { patiently, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { engines } from '../support/delta-reader.ts'
import type { DeltaReader } from '../support/delta-reader.ts'
import { isSince, lastRelease, programOf } from './releases.ts'
import type { Release } from './releases.ts'

const CENTURY_MS = 100 * 365 * 86_400_000
/** The working directory of a broker. Its store keeps some addresses for good, and these must stay right when the fixture is unpacked. */
const OWN_FOLDER = '/proc/self/cwd'
const NODE_OPTIONS = `${process.env['NODE_OPTIONS'] ?? ''} --import=${import.meta.resolve('./neutral-host.js')}`

const isLocal = (folder: string): boolean => !folder.startsWith('s3://')

/** The address by which a broker knows the `folder` of its site. */
export const ownFolderOf = (folder: string): string => (isLocal(folder) ? OWN_FOLDER : folder)

/** With the first release that has each. Nothing in a fixture may expire. */
const settings: Readonly<Record<string, readonly string[]>> = {
  '79f5c30': [
    '--log-retention-ms=-1',
    `--offsets-retention-minutes=${CENTURY_MS / 60_000}`,
    '--group-initial-rebalance-delay-ms=0',
    '--offsets-topic-num-partitions=2',
    '--transaction-state-log-num-partitions=2',
  ],
  f4b097e: [
    '--authorizer-class-name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    '--super-users=User:ANONYMOUS',
    '--share-coordinator-state-topic-num-partitions=2',
  ],
  '0.2.0': ['--sql-timeout-ms=150000'],
  '0.3.0': [`--topic-delete-delay-ms=${CENTURY_MS}`],
}

export interface SiteOptions {
  /** Has the stores of the fixture: a path, or an `s3://` address. */
  readonly folder: string
  /** The second cluster has settings that would change all topics of the main one. It is also the source of the link. */
  readonly name: 'main' | 'second' | 'restored'
  /** Without it, the current code runs. */
  readonly release?: Release | undefined
  readonly reader: DeltaReader
  readonly args?: readonly string[]
  /** The source of its link. */
  readonly source?: Site | undefined
  readonly flushMs?: number
}

export class Site {
  readonly broker: TestBroker
  readonly side: Target
  readonly api: Api
  readonly registry: RestClient
  readonly folder: string
  readonly reader: DeltaReader
  readonly #release: Release | undefined

  private constructor(broker: TestBroker, { folder, reader, release }: SiteOptions) {
    this.broker = broker
    this.side = new Target(broker.address, broker.http)
    this.api = httpClient({ url: broker.http })
    this.registry = new RestClient(broker.http)
    this.folder = folder
    this.reader = reader
    this.#release = release
  }

  static async start(options: SiteOptions): Promise<Site> {
    const { folder, name, release, args = [], source, flushMs = 200 } = options
    const known = Object.entries(settings).flatMap(([since, flags]) => (isSince(release ?? lastRelease, since) ? flags : []))
    const own = ownFolderOf(folder)
    const attach = isSince(release ?? lastRelease, 'f4b097e') ? [`--attach-allow=${own}/lake,${folder}/lake`] : []
    const lanes = name === 'second' ? [`--lane-store=${own}/second-lanes`] : []
    const broker = await startTestBroker({
      store: `${name === 'second' ? own : folder}/${name}`,
      ...(isLocal(folder) && { cwd: folder }),
      args: [...known, ...attach, ...lanes, `--table-flush-interval-ms=${flushMs}`, ...args],
      env: {
        NODE_OPTIONS,
        FIXTURE_SOURCE_PORT: source?.broker.address.split(':')[1] ?? '',
      },
      ...(release !== undefined && { program: programOf(release) }),
    })
    return new Site({ ...broker, store: `${folder}/${name}` }, options)
  }

  get errors(): unknown[] {
    return this.broker.log.filter(({ level }) => level === 'error' || Number(level) >= 50)
  }

  async end(how: 'stop' | 'kill'): Promise<void> {
    await this.side.close()
    await this.broker[how]()
  }

  /** Runs a command of the broker's own release. */
  async command(line: string): Promise<string> {
    const ofStore = Object.fromEntries(Object.entries(process.env).filter(([name]) => name.startsWith('AWS_'))) as Record<string, string>
    const variables = { ...ofStore, BAYOU_URL: this.broker.http, BAYOU_BROKER: this.broker.address }
    if (this.#release === undefined) return await output(variables, line)
    const args = [programOf(this.#release), ...line.split(' ')]
    return (await promisify(execFile)(process.execPath, args, { env: { ...process.env, ...variables, NODE_OPTIONS } })).stdout
  }

  /** Waits for a response without a warning of a backfill. */
  sql(sql: string): Promise<{ rows: unknown[][]; warning: string }> {
    return patiently(`the end of the backfill for ${sql}`, async () => {
      const refuses = isSince(this.#release ?? lastRelease, '0.11.0')
      const { rows, warnings } = await this.api.call('POST /sql', { sql, ...(refuses && { allowIncomplete: true }) })
      return warnings.some(warning => warning.includes('backfill')) ? null : { rows, warning: warnings.join() }
    })
  }

  async flushed(topic: string): Promise<void> {
    await patiently(`the flush of ${topic}`, async () => {
      const { table } = (await (await fetch(`${this.broker.http}/v1/topics/${topic}`)).json()) as {
        table: { version: number | null; unflushedRecords: number }
      }
      return table.version !== null && table.unflushedRecords === 0
    })
  }

  /** Waits until both Delta readers find these rows. `table` is relative to the store, and `{}` stands for it. */
  async expectTable(table: string, sql: string, rows: readonly unknown[]): Promise<void> {
    for (const engine of engines) {
      let found: unknown
      const isThere = async (): Promise<boolean> => {
        found = await this.reader.query(engine, `${this.broker.store}/${table}`, sql).catch(String)
        return JSON.stringify(found) === JSON.stringify(rows)
      }
      await patiently(`${table} in ${engine}`, isThere, 300_000).catch((error: Error) => assert.deepEqual(found, rows, error.message))
    }
  }

  /** Creates a derived topic, and returns its warnings. */
  async derive(name: string, sql: string, choices: { skipFiltered?: boolean } = {}): Promise<string> {
    return (await this.api.call('POST /derived-topics', { name, sql, ...choices })).warnings.join()
  }

  /** The values of a derived topic when it has read all of its sources. */
  async derived(name: string): Promise<(string | null)[]> {
    await caughtUp(this.api, name)
    return await consumed(this.broker, name)
  }
}
