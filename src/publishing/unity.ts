/** A schema of Unity Catalog, in Databricks or the open-source server, through the REST API that both have. */
import { z } from 'zod'
import type { DeltaField } from '../../storage/delta/schema.ts'
import type { Clock } from '../../storage/env.ts'
import { proxiedFetch } from '../security/proxied-fetch.ts'
import { CatalogError, REQUEST_TIMEOUT_MS } from './catalog.ts'
import type { Catalog, Entry, FoundEntry, TableEntry } from './catalog.ts'
import { sqlType } from './entries.ts'

const tableInfo = z.object({
  name: z.string(),
  comment: z.string().nullish(),
  properties: z.record(z.string(), z.string()).nullish(),
  storage_location: z.string().nullish(),
  row_filter: z.unknown().optional(),
  columns: z
    .array(z.object({ name: z.string(), type_text: z.string().nullish(), comment: z.string().nullish(), mask: z.unknown().optional() }))
    .nullish(),
})
type TableInfo = z.infer<typeof tableInfo>
const tablePage = z.object({ tables: z.array(tableInfo).nullish(), next_page_token: z.string().nullish() })
/** A page of tags, policies or grants. */
const rulePage = z.object({
  tag_assignments: z.array(z.unknown()).nullish(),
  policies: z.array(z.unknown()).nullish(),
  privilege_assignments: z.array(z.object({ privileges: z.array(z.unknown()).nullish() })).nullish(),
  next_page_token: z.string().nullish(),
})
const accessToken = z.object({ access_token: z.string().regex(/^[!-~]+$/), expires_in: z.coerce.number() })

interface Answer {
  readonly status: number
  readonly text: string
}

/** The largest page size that the open-source server allows. */
const PAGE_TABLES = 50
/** Maximum number of empty pages to follow in one list. */
const EMPTY_PAGES_MAX = 100
/** Concurrent requests for column tags. Databricks has no request for the tags of all columns. */
const COLUMNS_AT_ONCE = 4
const ANSWER_BYTES_MAX = 64 * 1024 * 1024

export class UnityCatalog implements Catalog {
  readonly #server: string
  readonly #place: { readonly catalog_name: string; readonly schema_name: string }
  readonly #credential: string
  readonly #clock: Clock
  readonly #signal: AbortSignal
  #token: { readonly value: string; readonly renewAtMs: number } | undefined

  /** `url` is `https://HOST/CATALOG.SCHEMA`, and `credential` is empty, a token, or `CLIENT_ID:SECRET`. */
  constructor(url: string, credential: string, clock: Clock, signal: AbortSignal) {
    const [, server, catalog, schema] = /^(.*)\/(.+)\.(.+)$/.exec(url)!
    this.#server = server!
    this.#place = { catalog_name: catalog!, schema_name: schema! }
    this.#credential = credential
    this.#clock = clock
    this.#signal = signal
  }

  async *list(): AsyncGenerator<Entry> {
    const query = new URLSearchParams({ ...this.#place, max_results: String(PAGE_TABLES) })
    for (;;) {
      const page = this.#parsed(tablePage, await this.#call('GET', `tables?${query.toString()}`))
      yield* (page.tables ?? []).map(entryOf)
      if (!page.next_page_token) return
      if (page.next_page_token === query.get('page_token')) throw new CatalogError('away', 'the list of tables does not end')
      query.set('page_token', page.next_page_token)
    }
  }

  async find(name: string): Promise<FoundEntry | null> {
    const fullName = `${this.#place.catalog_name}.${this.#place.schema_name}.${name}`
    const path = `tables/${fullName}`
    const answer = await this.#call('GET', path)
    if (answer.status === 404) return null
    const found = this.#parsed(tableInfo, answer)
    const remove = async (): Promise<void> => {
      const removed = await this.#call('DELETE', path)
      if (removed.status !== 404) this.#check(removed)
    }
    // The API cannot change the columns or the location of a table.
    const replace = async (table: TableEntry): Promise<void> => {
      const protection = await this.#protectionOf(found, fullName)
      if (protection !== null)
        throw new CatalogError(
          'refused',
          `the entry has ${protection}, which a new entry would lack; MSCK REPAIR TABLE … SYNC METADATA updates its columns`,
        )
      await remove()
      await this.create(table, found)
    }
    const describes = ({ url, columns }: TableEntry): boolean =>
      found.storage_location === url &&
      found.columns?.length === columns.length &&
      columns.every(({ name, type }, at) => found.columns![at]!.name === name && found.columns![at]!.type_text === sqlType(type))
    return { ...entryOf(found), describes, replace, remove }
  }

  /**
   * Returns a description of an access rule that would be deleted with the entry (a grant, policy, tag, row filter or mask), or null. Tags
   * count because a schema's policies select tables and columns by their tags. The entry itself shows neither tags nor policies, so they
   * are requested separately. Throws if the catalog does not answer.
   */
  async #protectionOf({ row_filter, columns }: TableInfo, fullName: string): Promise<string | null> {
    if (row_filter || columns?.some(({ mask }) => mask) === true) return 'a row filter or a column mask'
    const tagsOf = (kind: string, name: string): string => `entity-tag-assignments/${kind}/${encodeURIComponent(name)}/tags`
    if ((await this.#hasRules(`permissions/table/${encodeURIComponent(fullName)}`, { max_results: '0' })) === true) return 'a grant'
    // The open-source server has neither of the next two APIs.
    if ((await this.#hasRules(`policies/TABLE/${encodeURIComponent(fullName)}`)) === true) return 'a policy'
    const hasTags = await this.#hasRules(tagsOf('tables', fullName))
    if (hasTags !== false) return hasTags === null ? null : 'a tag'
    const names = (columns ?? []).map(({ name }) => name)
    for (let at = 0; at < names.length; at += COLUMNS_AT_ONCE) {
      const some = names.slice(at, at + COLUMNS_AT_ONCE)
      const answers = await Promise.all(some.map(name => this.#hasRules(tagsOf('columns', `${fullName}.${name}`))))
      const first = answers.findIndex(answer => answer !== false)
      if (first >= 0) return `${answers[first] === null ? 'tags that cannot be read' : 'a tag'} on the column ${some[first]}`
    }
    return null
  }

  /** Whether a list of tags, policies or grants has any. Null if there is no such list. */
  async #hasRules(path: string, parameters: Record<string, string> = {}): Promise<boolean | null> {
    const query = new URLSearchParams(parameters)
    for (let pages = 0; pages < EMPTY_PAGES_MAX; pages++) {
      const answer = await this.#call('GET', query.size === 0 ? path : `${path}?${query.toString()}`)
      if (pages === 0 && [404, 501].includes(answer.status)) return null
      const { tag_assignments, policies, privilege_assignments, next_page_token } = this.#parsed(rulePage, answer)
      const grants = privilege_assignments?.flatMap(({ privileges }) => privileges ?? [])
      if ((tag_assignments ?? policies ?? grants ?? []).length > 0) return true
      if (!next_page_token) return false
      query.set('page_token', next_page_token)
    }
    throw new CatalogError('refused', 'the list of its tags, policies or grants does not end')
  }

  async create({ name, url, columns, partitionColumns, properties }: TableEntry, before?: TableInfo): Promise<void> {
    const comments = new Map(before?.columns?.map(column => [column.name, column.comment]))
    const body = {
      name,
      ...this.#place,
      table_type: 'EXTERNAL',
      data_source_format: 'DELTA',
      storage_location: url,
      comment: before?.comment ?? undefined,
      properties,
      columns: columns.map((column, position) => ({
        ...columnOf(column),
        position,
        comment: comments.get(column.name) ?? undefined,
        ...(partitionColumns.includes(column.name) && { partition_index: partitionColumns.indexOf(column.name) }),
      })),
    }
    this.#check(await this.#call('POST', 'tables', body))
  }

  close(): void {
    this.#token = undefined
  }

  async #call(method: string, path: string, body?: object): Promise<Answer> {
    const token = await this.#bearerToken()
    return await this.#fetch(`/api/2.1/unity-catalog/${path}`, {
      method,
      headers: { ...(token !== '' && { authorization: `Bearer ${token}` }), ...(body && { 'content-type': 'application/json' }) },
      ...(body && { body: JSON.stringify(body) }),
    })
  }

  async #bearerToken(): Promise<string> {
    if (!this.#credential.includes(':')) return this.#credential
    const nowMs = this.#clock.monotonic()
    if (this.#token === undefined || nowMs >= this.#token.renewAtMs) {
      const answer = await this.#fetch('/oidc/v1/token', {
        method: 'POST',
        headers: { authorization: `Basic ${btoa(this.#credential)}` },
        body: new URLSearchParams({ grant_type: 'client_credentials', scope: 'all-apis' }),
      })
      if (answer.status !== 200) throw new CatalogError('away', `no token for catalog.credential: ${this.#describe(answer)}`)
      const token = this.#parsed(accessToken, answer)
      this.#token = { value: token.access_token, renewAtMs: nowMs + (token.expires_in * 1000) / 2 }
    }
    return this.#token.value
  }

  async #fetch(path: string, init: RequestInit): Promise<Answer> {
    try {
      const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)])
      const response = await proxiedFetch(this.#server + path, { ...init, signal })
      const chunks: Uint8Array[] = []
      let bytes = 0
      for await (const chunk of (response.body ?? []) as AsyncIterable<Uint8Array>) {
        if ((bytes += chunk.length) > ANSWER_BYTES_MAX) throw new RangeError(`an answer has more than ${ANSWER_BYTES_MAX} bytes`)
        chunks.push(chunk)
      }
      return { status: response.status, text: Buffer.concat(chunks).toString() }
    } catch (error) {
      throw new CatalogError('away', String((error as Error).cause ?? error))
    }
  }

  #check(answer: Answer): void {
    if (answer.status >= 200 && answer.status < 300) return
    const isRaced = answer.status === 409 || answer.text.includes('ALREADY_EXISTS')
    throw new CatalogError(isRaced ? 'raced' : [400, 403, 404].includes(answer.status) ? 'refused' : 'away', this.#describe(answer))
  }

  #parsed<T>(schema: z.ZodType<T>, answer: Answer): T {
    this.#check(answer)
    try {
      return schema.parse(JSON.parse(answer.text))
    } catch {
      // The errors of the parsers quote the answer, which may be a token.
      throw new CatalogError('away', 'the answer is not that of Unity Catalog')
    }
  }

  /** Describes a response for an error message, with secrets masked: servers and proxies may quote the headers of a request. */
  #describe({ status, text }: Answer): string {
    const secrets = [btoa(this.#credential), this.#credential.slice(this.#credential.indexOf(':') + 1), this.#token?.value]
    const shown = secrets.reduce<string>((rest, secret) => (secret ? rest.replaceAll(secret, '***') : rest), text)
    return `HTTP ${status} ${shown.replaceAll(/\s+/g, ' ')}`
  }
}

function entryOf({ name, properties }: TableInfo): Entry {
  return { name, properties: properties ?? {} }
}

/** Spark reads `type_json`, which is the whole field. */
function columnOf(field: DeltaField): object {
  const { name, type, nullable } = field
  const [, kind, precision = 0, scale = 0] = /^(\w+)(?:\((\d+), *(\d+)\))?/.exec(typeof type === 'string' ? type : type.type)!
  return {
    name,
    type_text: sqlType(type),
    type_json: JSON.stringify(field),
    type_name: kind === 'integer' ? 'INT' : kind!.toUpperCase(),
    type_precision: Number(precision),
    type_scale: Number(scale),
    nullable,
  }
}
