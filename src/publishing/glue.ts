/** A database of the AWS Glue Data Catalog. Region and endpoint come from the variables and files of AWS, as for its own tools. */
import {
  CreateTableCommand,
  DeleteTableCommand,
  GetTableCommand,
  GetTablesCommand,
  GlueClient,
  GlueServiceException,
  UpdateTableCommand,
} from '@aws-sdk/client-glue'
import type { Table, TableInput } from '@aws-sdk/client-glue'
import type { DeltaType } from '../../storage/delta/schema.ts'
import type { Variables } from '../../storage/env.ts'
import { awsRequestHandler, defaultChain, trustedAuthorities } from '../../storage/objects/s3/credentials.ts'
import { regionIn } from '../../storage/objects/s3/region.ts'
import { CatalogError, REQUEST_TIMEOUT_MS } from './catalog.ts'
import type { Catalog, Entry, FoundEntry, TableEntry } from './catalog.ts'
import { sqlType } from './entries.ts'

const raced = new Set(['AlreadyExistsException', 'ConcurrentModificationException'])
const refused = new Set(['AccessDeniedException', 'InvalidInputException', 'ValidationException', 'ResourceNumberLimitExceededException'])

export class GlueCatalog implements Catalog {
  readonly #client: GlueClient
  readonly #database: string
  readonly #options: { readonly abortSignal: AbortSignal }

  constructor(database: string, variables: Variables | undefined, signal: AbortSignal) {
    const authorities = trustedAuthorities(variables)
    const region = regionIn(variables)
    this.#client = new GlueClient({
      ...(region !== undefined && { region }),
      credentials: async () => {
        const lookUp = defaultChain(await this.#client.config.region(), REQUEST_TIMEOUT_MS, variables, authorities)
        const { accessKeyId, secretAccessKey, sessionToken, expiration } = await lookUp()
        return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }), ...(expiration && { expiration }) }
      },
      requestHandler: awsRequestHandler('GLUE', REQUEST_TIMEOUT_MS, variables, authorities),
      // The publisher repeats what has failed, after it has read the entry again.
      maxAttempts: 1,
    })
    this.#database = database
    this.#options = { abortSignal: signal }
  }

  async *list(): AsyncGenerator<Entry> {
    let NextToken: string | undefined
    do {
      const page = await this.#client.send(new GetTablesCommand({ DatabaseName: this.#database, NextToken }), this.#options).catch(fail)
      yield* (page.TableList ?? []).map(entryOf)
      NextToken = page.NextToken
    } while (NextToken)
  }

  async find(Name: string): Promise<FoundEntry | null> {
    const DatabaseName = this.#database
    const found = (await this.#client.send(new GetTableCommand({ DatabaseName, Name }), this.#options).catch(failUnlessMissing))?.Table
    if (found === undefined) return null
    return {
      ...entryOf(found),
      replace: async table => {
        // Archived versions would count against a quota of the account.
        const input = { DatabaseName, TableInput: inputOf(table, found), VersionId: found.VersionId, SkipArchive: true }
        await this.#client.send(new UpdateTableCommand(input), this.#options).catch(failUnlessMissing)
      },
      remove: async () => {
        await this.#client.send(new DeleteTableCommand({ DatabaseName, Name }), this.#options).catch(failUnlessMissing)
      },
    }
  }

  async create(table: TableEntry): Promise<void> {
    await this.#client.send(new CreateTableCommand({ DatabaseName: this.#database, TableInput: inputOf(table) }), this.#options).catch(fail)
  }

  close(): void {
    this.#client.destroy()
  }
}

/**
 * Releases before 0.4.0 wrote field names that are not plain identifiers. Such an entry gets an empty fingerprint, so that it is rewritten.
 */
function entryOf({ Name = '', Parameters = {}, StorageDescriptor }: Table): Entry {
  const isOutdated = StorageDescriptor?.Columns?.some(({ Type = '' }) => /`|[<,]\d\w*:/.test(Type)) === true
  return { name: Name, properties: isOutdated ? { ...Parameters, 'bayou.fingerprint': '' } : Parameters }
}

/**
 * Returns a type as Glue stores it, with the names of struct fields made plain identifiers. Spark 3 needs backticks around any other name.
 * Spark 4 adds its own, and cannot load an entry that has some already (`HiveClientImpl.getSparkSQLDataType`). So only plain names work in
 * both. Delta readers take the real names from the log.
 */
export function glueType(type: DeltaType): string {
  return sqlType(type, { renamed: { timestamp_ntz: 'timestamp' }, spell: plainNames })
}

function plainNames(names: readonly string[]): string[] {
  const isPlain = (name: string): boolean => /^[a-zA-Z_]\w*$/.test(name)
  const taken = new Set(names.filter(isPlain).map(name => name.toLowerCase()))
  const numbers = new Map<string, number>()
  return names.map(name => {
    if (isPlain(name)) return name
    const usual = name.replaceAll(/\W/gu, '_').replace(/^(?=\d|$)/, '_')
    let [plain, number] = [usual, numbers.get(usual) ?? 1]
    while (taken.has(plain.toLowerCase())) plain = `${usual}_${++number}`
    numbers.set(usual, number)
    taken.add(plain.toLowerCase())
    return plain
  })
}

/**
 * Builds the Glue table. Athena recognises a Delta table by `table_type`; Spark and Trino by the provider and `path`. What users have added
 * to the existing entry, `before`, is kept.
 */
function inputOf({ name, url, columns, properties }: TableEntry, before?: Table): TableInput {
  const earlier = new Map(before?.StorageDescriptor?.Columns?.map(column => [column.Name?.toLowerCase(), column]))
  return {
    Name: name,
    Description: before?.Description,
    Owner: before?.Owner,
    TableType: 'EXTERNAL_TABLE',
    Parameters: {
      ...before?.Parameters,
      EXTERNAL: 'TRUE',
      classification: 'delta',
      table_type: 'DELTA',
      'spark.sql.sources.provider': 'delta',
      ...properties,
    },
    // Partitions are in the Delta log, and Glue has none.
    PartitionKeys: [],
    StorageDescriptor: {
      Location: url,
      Columns: columns.map(column => {
        const Name = column.name.toLowerCase()
        return { ...earlier.get(Name), Name, Type: glueType(column.type) }
      }),
      // The formats with which Spark registers Delta tables. An engine without Delta support then fails, instead of reading removed files
      // as rows.
      InputFormat: 'org.apache.hadoop.mapred.SequenceFileInputFormat',
      OutputFormat: 'org.apache.hadoop.hive.ql.io.HiveSequenceFileOutputFormat',
      SerdeInfo: {
        SerializationLibrary: 'org.apache.hadoop.hive.serde2.lazy.LazySimpleSerDe',
        Parameters: { path: url, 'serialization.format': '1' },
      },
    },
  }
}

function fail(error: unknown): never {
  if (!(error instanceof GlueServiceException)) throw new CatalogError('away', String(error))
  throw new CatalogError(raced.has(error.name) ? 'raced' : refused.has(error.name) ? 'refused' : 'away', `${error.name}: ${error.message}`)
}

function failUnlessMissing(error: unknown): undefined {
  return error instanceof GlueServiceException && error.name === 'EntityNotFoundException' ? undefined : fail(error)
}
