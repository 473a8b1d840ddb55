/** `bayou schemas`: the subjects of the schema registry, their versions, and an import from another registry. */
import { createReadStream } from 'node:fs'
import { unescape } from 'node:querystring'
import { InvalidArgumentError, Option } from 'commander'
import type { Command } from 'commander'
import { schemaLimits } from '../../../storage/schemas/refusal.ts'
import { readPemFile, readText } from '../../config/text-file.ts'
import { ApiError } from '../../contract/api-error.ts'
import { savedVersionIn } from '../../contract/saved-version.ts'
import { hunksOf, linesOf } from '../../display/changes.ts'
import { realEnv } from '../../runtime/real-env.ts'
import { ImportSource } from '../../http/registry/import-source.ts'
import { RemoteError, RemoteRegistry, basicAuthorization, subjectPath, versionPath } from '../../http/registry/remote-registry.ts'
import { namedValues, wholeNumber } from '../arguments.ts'
import type { Pair } from '../arguments.ts'
import { exitCodes } from '../exit-codes.ts'
import { usageError } from '../failure.ts'
import { subcommandsOf } from '../help.ts'
import type { Cli } from '../host.ts'
import { onBroker } from '../session.ts'
import type { Session } from '../session.ts'
import { counted } from '../terminal/units.ts'
import { Import } from './import.ts'
import { ask } from './registry-client.ts'
import type { Version } from './registry-client.ts'

interface RegisterOptions {
  readonly type?: string
  readonly reference?: readonly Pair[]
  readonly normalize?: boolean
  readonly dryRun?: boolean
}

interface ImportOptions {
  readonly sourceUser?: string
  readonly sourcePassword?: string
  readonly sourceCa?: string
}

const PAGE = 200

export function schemas(command: Command, cli: Cli): void {
  const sub = subcommandsOf(command, {
    subject: 'subject name, such as orders-value',
    file: 'schema file, or - for standard input',
    url: 'URL of the source schema registry',
  })
  onBroker(sub('list [subject]', 'list all subjects with their latest versions, or all versions of one subject').alias('ls'), cli, list)
  onBroker(
    sub('show [subject]', 'print a schema')
      .option('--version <number>', 'schema version (default: latest)', wholeNumber)
      .addOption(new Option('--id <id>', 'look up the schema by id instead of by subject').argParser(wholeNumber).conflicts('version')),
    cli,
    showSchema,
  )
  onBroker(
    sub('diff <subject>', 'show the differences between two versions of a subject')
      .option('--from <version>', 'version to compare from (default: the version before --to)', wholeNumber)
      .option('--to <version>', 'version to compare to (default: latest)', wholeNumber),
    cli,
    showChanges,
  )
  const registering = sub('register <subject> <file>', 'register a schema from a file as a new version of a subject')
    .option('--type <type>', 'schema type: avro, protobuf or json (default: detected from the file, such as .avsc or .proto)', typeName)
    .option(
      '--reference <name=subject[:version]>',
      'schema reference; uses the latest version unless one is given (repeatable)',
      namedValues,
    )
    .option('--normalize', 'normalize the schema first')
    .option('--dry-run', 'check compatibility without registering the schema')
  onBroker(registering, cli, (session, options: RegisterOptions, subject: string) =>
    register(session, options, subject, registering.args[1]!),
  )
  onBroker(
    sub('import <url>', 'import another schema registry, preserving schema ids; safe to run again')
      .option('--source-user <name>', 'username or API key for the source registry')
      .option('--source-password <password>', 'password for the source registry (default: the first line of standard input)')
      .option('--source-ca <path>', "CA certificate that signed the source registry's certificate (PEM)"),
    cli,
    importFrom,
  )
}

async function list({ api, terminal, show }: Session, _: object, name: string | undefined): Promise<void> {
  const filter = name === undefined ? 'latestOnly=true' : `subjectPrefix=${encodeURIComponent(name)}`
  // This fails for a subject that does not exist, where the list below would be empty.
  if (name !== undefined) await ask(api, `GET ${subjectPath(name)}/versions`)
  const rows: Omit<Version, 'schema'>[] = []
  for (let offset = 0, count = PAGE; count === PAGE; offset += PAGE) {
    const page = await schemasAt(api, filter, offset, PAGE)
    for (const { subject, version, id, schemaType } of page)
      if ((name ?? subject) === subject) rows.push({ subject, version, id, schemaType })
    count = page.length
  }
  // Ids are identifiers, not quantities: as strings they are printed without thousands separators.
  const cells = rows.map(({ subject, version, id, schemaType }) => [subject, version, String(id), schemaType])
  show({ schemas: rows }, () => terminal.table(['SUBJECT', 'VERSION', 'ID', 'TYPE'], cells))
}

/** Fetches one page of schemas. If the registry refuses it for having too many references, fetches it in two halves. */
async function schemasAt(api: Session['api'], filter: string, offset: number, limit: number): Promise<Version[]> {
  try {
    return await ask<Version[]>(api, `GET /schemas?${filter}&offset=${offset}&limit=${limit}`)
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 400 || limit === 1) throw error
    const half = limit >> 1
    return [...(await schemasAt(api, filter, offset, half)), ...(await schemasAt(api, filter, offset + half, limit - half))]
  }
}

async function showSchema(
  { api, terminal, show }: Session,
  { version, id }: { version?: number; id?: number },
  subject: string | undefined,
): Promise<void> {
  if ((subject === undefined) === (id === undefined)) throw usageError('pass either a subject or --id')
  const found = await ask<Version>(api, `GET ${subject === undefined ? `/schemas/ids/${id}` : versionPath(subject, version ?? 'latest')}`)
  show(found, () => {
    terminal.note(`${found.schemaType}, id ${found.id}${subject === undefined ? '' : `, version ${found.version}`}`)
    for (const reference of found.references ?? [])
      terminal.note(`${reference.name} is version ${reference.version} of ${reference.subject}`)
    for (const line of linesOf(found)) terminal.line(line)
  })
}

async function showChanges({ api, terminal, show }: Session, options: { from?: number; to?: number }, subject: string): Promise<void> {
  const to = await ask<Version>(api, `GET ${versionPath(subject, options.to ?? 'latest')}`)
  const earlier =
    options.from ?? (await ask<number[]>(api, `GET ${subjectPath(subject)}/versions`)).findLast(version => version < to.version)
  if (earlier === undefined) throw new ApiError(404, 'NO_EARLIER_VERSION', `${subject} has no version before ${to.version}`)
  const from = await ask<Version>(api, `GET ${versionPath(subject, earlier)}`)
  const hunks = hunksOf(from, to)
  show({ subject, from: from.version, to: to.version, hunks }, () => {
    terminal.line({ text: `--- version ${from.version}, id ${from.id}`, style: 'bold' })
    terminal.line({ text: `+++ version ${to.version}, id ${to.id}`, style: 'bold' })
    for (const hunk of hunks) {
      terminal.line({ text: '@@', style: 'cyan' })
      for (const text of hunk) terminal.line(text.startsWith(' ') ? text : { text, style: text.startsWith('+') ? 'green' : 'red' })
    }
  })
}

async function register({ api, terminal, show }: Session, options: RegisterOptions, subject: string, file: string): Promise<number> {
  const input = file === '-' ? terminal.streams.stdin : createReadStream(file)
  // UTF-16 takes two bytes for each character.
  const text = await readText(input, 2 * schemaLimits.bytes).catch((error: unknown) => {
    throw usageError(`cannot read the schema: ${(error as Error).message}`)
  })
  const saved = savedVersionIn(text)
  // Confluent's API leaves out the type of an Avro schema.
  const schemaType = saved === null ? (options.type ?? typeOf(file, text)) : (saved.schemaType ?? options.type ?? 'AVRO')
  if (schemaType !== (options.type ?? schemaType))
    throw usageError(`the file contains a schema of type ${schemaType}, but --type is ${options.type}`, 'Omit --type.')
  const references = (options.reference ?? []).map(([name, target]) => {
    const [, other, version = -1] = /^(.*?)(?::(\d+))?$/s.exec(target)!
    return { name, subject: other, version: Number(version) }
  })
  const kept = saved?.references.filter(({ name }) => !references.some(given => given.name === name)) ?? []
  const body = { schema: text, ...saved, schemaType, references: [...kept, ...references] }
  const path = `${subjectPath(subject)}/versions?normalize=${options.normalize === true}`
  if (options.dryRun === true) {
    const { messages } = await ask<{ messages: string[] }>(api, `POST /compatibility${path}&verbose=true`, body)
    const isCompatible = messages.length === 0
    show({ subject, isCompatible, messages }, () => {
      terminal.line(`The schema is ${isCompatible ? '' : 'not '}compatible with ${subject}.`)
      for (const message of messages) terminal.line(`  ${message}`)
    })
    return isCompatible ? exitCodes.ok : exitCodes.failed
  }
  const { id, version } = await ask<Version>(api, `POST ${path}`, body)
  show({ subject, version, id }, () => terminal.line(`The schema is version ${version} of ${subject}, with the id ${id}.`))
  return exitCodes.ok
}

async function importFrom(session: Session, options: ImportOptions, address: string): Promise<number> {
  const { api, terminal, show } = session
  const source = await sourceOf(session, options, address)
  const progress = (text: string): void => terminal.progress(() => text)
  const report = await new Import(new ImportSource(source, realEnv, { progress }), api, progress)
    .run()
    .catch((error: unknown) => {
      throw error instanceof RemoteError ? new ApiError(502, 'SOURCE_FAILED', error.message, 'Nothing was imported.') : error
    })
    .finally(() => source.close())
  show(report, () => {
    terminal.line(
      `${source.url} has ${counted(report.versions, 'version')} in ${counted(report.subjects, 'subject')}. Added ${report.added}.`,
    )
    if (report.mode === 'IMPORT') terminal.line('The registry stays in import mode until PUT /mode sets READWRITE.')
    terminal.section(
      ['NOT COPIED', 'VERSION', 'REASON'],
      report.problems.map(({ subject, version, error }) => [subject, version, error]),
    )
  })
  return report.problems.length === 0 ? exitCodes.ok : exitCodes.failed
}

async function sourceOf({ terminal }: Session, options: ImportOptions, address: string): Promise<RemoteRegistry> {
  const url = URL.parse(address)
  if (url === null || !/^https?:$/.test(url.protocol))
    throw usageError('invalid source registry URL: expected http://host:port or https://host:port')
  const user = options.sourceUser ?? unescape(url.username)
  const password =
    options.sourcePassword ?? (unescape(url.password) || (user === '' ? '' : await terminal.secret(`Password for ${user}: `)))
  let ca: string | null = null
  try {
    if (options.sourceCa !== undefined) ca = readPemFile(options.sourceCa)
  } catch (error) {
    throw usageError(`cannot read the --source-ca file: ${(error as Error).message}`)
  }
  const authorization = user === '' ? null : basicAuthorization(user, password)
  return new RemoteRegistry({ url: url.origin + url.pathname, authorization, ca }, realEnv.clock)
}

function typeOf(file: string, schema: string): string {
  if (/\.avsc$/i.test(file)) return 'AVRO'
  if (/\.proto$/i.test(file)) return 'PROTOBUF'
  if (schema.includes('"$schema"')) return 'JSON'
  throw usageError('cannot detect the schema type', 'Pass --type avro, protobuf or json.')
}

function typeName(text: string): string {
  if (!/^(avro|protobuf|json)$/i.test(text)) throw new InvalidArgumentError('Expected avro, protobuf or json.')
  return text.toUpperCase()
}
