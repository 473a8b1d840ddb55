/** Reads settings from flags, environment and file, checks them, and remembers the origin of each value. */
import { closest, distance } from 'fastest-levenshtein'
import { combined, ranks } from './given.ts'
import type { ConfigWarning, Given, GivenSettings } from './given.ts'
import { declarationOf, isSettingName, kafkaSetting, kafkaValue, withoutControllers } from './kafka-settings.ts'
import { kafkaVariables } from './kafka-variables.ts'
import { reconcileListeners } from './listener-forms.ts'
import { printable } from './printable.ts'
import { brokenRelations } from './relations.ts'
import { clientVariables } from './client-variables.ts'
import { securityRefusals, securityWarnings } from './security-warnings.ts'
import { flagName, presets, settingNames, settingOf, variableName } from './settings.ts'
import type { Config, SettingName } from './settings.ts'
import { settingsIn } from './settings-file.ts'
import { readTextFile } from './text-file.ts'
import { yamlHint } from './yaml-settings.ts'

export interface ConfigSources {
  /** Values by flag, as the command line had them: `{'--num-partitions': '8'}`; a bare flag is `true`. */
  readonly flags: Readonly<Record<string, string | boolean>>
  /** The command's flags that are not settings. They are included in the suggestions for a mistyped flag. */
  readonly otherFlags?: readonly string[]
  /** Usually `process.env`; only variables that begin with BAYOU_ or KAFKA_ are looked at. */
  readonly environment: Readonly<Record<string, string | undefined>>
  /** Values by the name of the setting, from a program that calls `start`. They rank as flags. */
  readonly values?: Readonly<Record<string, unknown>>
  /** The defaults of `start`, which every other source overrides. */
  readonly defaults?: Readonly<Partial<Record<SettingName, unknown>>>
  /** Reads the file of `config`; replaced in tests. */
  readonly readFile?: (path: string) => string
}

export interface LoadedConfig {
  readonly config: Config
  /** The origin of each value: `default`, `profile low-cost`, `/etc/bayou.yaml`, `BAYOU_STORE`, `--store`. */
  readonly origins: Readonly<Record<SettingName, string>>
  /** Settings of Apache Kafka that have no effect here. */
  readonly ignored: readonly string[]
  /** Warnings for the operator at startup. One of them lists the `ignored` settings. */
  readonly warnings: readonly ConfigWarning[]
}

/** One thing that is wrong with the settings. */
export interface ConfigProblem {
  readonly setting: string
  readonly message: string
}

/** The settings cannot be used. The message lists all problems for the operator, one in each line. */
export class ConfigError extends Error {
  readonly problems: readonly ConfigProblem[]
  constructor(problems: readonly ConfigProblem[]) {
    const shown = problems.map(problem => ({ ...problem, message: printable(problem.message) }))
    super(shown.map(problem => problem.message).join('\n'))
    this.name = 'ConfigError'
    this.problems = shown
  }
}

/**
 * Precedence: flag, `BAYOU_` variable, `KAFKA_` variable, file, `BAYOU_FALLBACK_` variable, preset of `profile`, default. Throws
 * ConfigError with everything that is wrong at once.
 */
export function loadConfig(sources: ConfigSources): LoadedConfig {
  const problems: ConfigProblem[] = []
  const notes: Notes = { problems, ignored: [], warnings: [], controllers: '' }
  const given = gather(sources, notes)
  const values: Partial<Record<SettingName, unknown>> = {}
  const origins: Partial<Record<SettingName, string>> = {}
  for (const name of settingNames) {
    const setting = settingOf(name)
    const value = given.get(name)
    values[name] = setting.default
    origins[name] = value?.origin ?? 'default'
    if (value === undefined) continue
    const parsed = setting.schema.safeParse(value.raw)
    if (parsed.success) values[name] = parsed.data
    else problems.push(impossible(name, value, parsed.error.issues))
  }
  if (given.has('profile')) applyPreset(values, origins, values['profile'] as Config['profile'])
  if (problems.length > 0) throw new ConfigError(problems)
  const listeners = reconcileListeners(values as Config, given)
  for (const { name, value, from } of listeners.changes) {
    values[name] = value
    origins[name] = origins[from]!
  }
  const config = Object.freeze(values) as Config
  problems.push(...relationProblems(config, origins as Record<SettingName, string>))
  if (problems.length > 0) throw new ConfigError(problems)
  const { ignored } = notes
  const warnings = [
    ...(ignored.length > 0 ? [{ message: 'settings of Apache Kafka that have no effect here', settings: ignored }] : []),
    ...notes.warnings,
    ...listeners.warnings,
    ...securityWarnings(config, name => given.has(name)),
  ]
  return { config, origins: origins as Record<SettingName, string>, ignored, warnings }
}

/**
 * Returns the settings for security that would have no effect. They stop only a broker: other commands may see a part of its settings,
 * such as the token in its environment.
 */
export function idleSecurity({ config, origins }: LoadedConfig): ConfigProblem[] {
  return securityRefusals(config, name => origins[name] !== 'default').map(({ message, settings }) => ({
    setting: settings[0]!,
    message: `${settings.join(', ')}: ${message}`,
  }))
}

/** Returns `loaded`, or throws ConfigError if a broker must not start with it. */
export function forStart(loaded: LoadedConfig): LoadedConfig {
  const problems = idleSecurity(loaded)
  if (problems.length > 0) throw new ConfigError(problems)
  return loaded
}

/** Sets the profile, unless the sources have named one. `reason` becomes its origin. */
export function withDefaultProfile(loaded: LoadedConfig, profile: Config['profile'], reason: string): LoadedConfig {
  if (loaded.origins.profile !== 'default') return loaded
  const config = { ...loaded.config, profile }
  const origins = { ...loaded.origins, profile: reason }
  applyPreset(config, origins, profile)
  return { ...loaded, config: Object.freeze(config), origins }
}

function applyPreset(
  values: Partial<Record<SettingName, unknown>>,
  origins: Partial<Record<SettingName, string>>,
  profile: Config['profile'],
): void {
  // If `lane.interval.ms` was set explicitly, the preset's budget is not applied, because it would override that interval.
  const isPaced = origins['lane.interval.ms'] !== 'default'
  for (const [name, value] of Object.entries(presets[profile]) as [SettingName, number][]) {
    if (origins[name] !== 'default' || (name === 'cost.budget.dollars' && isPaced)) continue
    values[name] = value
    origins[name] = `profile ${profile}`
  }
}

/** Problems, warnings and other findings that are collected while the sources are read. */
interface Notes {
  readonly problems: ConfigProblem[]
  readonly ignored: string[]
  readonly warnings: ConfigWarning[]
  /** Kafka's `controller.listener.names`. */
  controllers: string
}

/** The prefix of per-listener settings in a file. */
const listenerPrefix = 'listener.name.'
const fallbackPrefix = 'BAYOU_FALLBACK_'
const fileBytesMax = 16 * 1024 * 1024

/** Reads all sources, and returns the value with precedence for each setting. */
function gather(sources: ConfigSources, notes: Notes): GivenSettings {
  const flags = combined([fromValues(sources.values, 'start()', ranks.flag, notes), fromFlags(sources, notes.problems)])
  const { variables, fallbacks: ofEnvironment } = fromEnvironment(sources.environment, notes.problems)
  const fallbacks = combined([fromValues(sources.defaults, 'default of start()', ranks.fallback, notes), ofEnvironment])
  const path = combined([fallbacks, variables, flags]).get('config')?.raw
  const file: GivenSettings = typeof path === 'string' ? fromFile(path, sources.readFile ?? readText, notes) : new Map()
  const enabled = combined([fallbacks, file, variables, flags]).get('kafka.variables.enable')?.raw
  const kafka = fromKafkaVariables(sources.environment, enabled === true || enabled === 'true', notes)
  return withoutControllerListeners(combined([fallbacks, file, kafka, variables, flags]), notes.controllers)
}

function withoutControllerListeners(given: GivenSettings, controllers: string): GivenSettings {
  for (const name of ['listeners', 'advertised.listeners'] as const) {
    const list = given.get(name)
    if (typeof list?.raw === 'string') given.set(name, { ...list, raw: withoutControllers(list.raw, controllers) })
  }
  const overrides = given.get('listener.name')
  if (typeof overrides?.raw === 'object' && overrides.raw !== null) {
    const names = controllers.split(',').map(name => name.trim().toLowerCase())
    const others = Object.entries(overrides.raw).filter(([key]) => !names.includes(key.split('.')[0]!.toLowerCase()))
    given.set('listener.name', { ...overrides, raw: Object.fromEntries(others) })
  }
  return given
}

function fromFlags({ flags, otherFlags = [] }: ConfigSources, problems: ConfigProblem[]): GivenSettings {
  const given: GivenSettings = new Map()
  const names = new Map(settingNames.map(name => [flagName(name), name]))
  const strays = Object.keys(flags).filter(flag => !flag.startsWith('-'))
  if (strays.length > 0) {
    // `npm start --store memory:` causes this: npm keeps the flag for itself and passes on only its value.
    const hint = 'pass settings as --name value; with npm start, put -- before them: npm start -- --store data'
    // An unquoted password that contains a space causes this too, so values that may be secret are hidden.
    const shown = strays.map(stray => shownFor(Object.keys(flags).join(' '), stray))
    problems.push({ setting: strays[0]!, message: `unexpected command-line arguments: ${shown.join(', ')} (${hint})` })
  }
  for (const [flag, raw] of Object.entries(flags)) {
    if (strays.includes(flag)) continue
    const name = names.get(flag)
    if (name !== undefined) given.set(name, { raw, origin: flag, rank: ranks.flag })
    else problems.push(unknown(flag, raw, 'the command line', [...names.keys(), ...otherFlags]))
  }
  return given
}

function fromValues(values: ConfigSources['values'], origin: string, rank: number, notes: Notes): GivenSettings {
  const entries = Object.entries(values ?? {}).flatMap(([name, value]) => {
    const isText = typeof value === 'bigint' || (typeof value === 'number' && declarationOf(name)?.type === 'string')
    return value === undefined ? [] : [{ name, raw: isText ? String(value) : value, origin }]
  })
  return fromEntries(entries, rank, notes)
}

/** Variables of the scripts and tests of this repository. They may be set where a broker is started. */
const toolVariable = /^BAYOU_(CACHE|HELM|PYTHON|TEST_[A-Z0-9_]+|BENCH_[A-Z0-9_]+)$/
const ofClients: ReadonlySet<string> = new Set(Object.values(clientVariables))
/** Variables that Kubernetes sets in every pod if a Service is called `bayou`. */
const serviceLink = /^BAYOU(_[A-Z0-9_]+)?_(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$/

function fromEnvironment(
  environment: ConfigSources['environment'],
  problems: ConfigProblem[],
): { readonly variables: GivenSettings; readonly fallbacks: GivenSettings } {
  const variables: GivenSettings = new Map()
  const fallbacks: GivenSettings = new Map()
  const names = new Map(settingNames.map(name => [variableName(name), name]))
  for (const [variable, raw] of Object.entries(environment)) {
    // An empty variable is how compose files and charts say "not set".
    if (!variable.startsWith('BAYOU_') || raw === undefined || raw === '') continue
    const name = names.get(variable.replace(fallbackPrefix, 'BAYOU_'))
    if (name === undefined) {
      if (!serviceLink.test(variable) && !toolVariable.test(variable) && !ofClients.has(variable))
        problems.push(unknown(variable, raw, 'the environment', [...names.keys()]))
    } else if (variable.startsWith(fallbackPrefix)) fallbacks.set(name, { raw, origin: variable, rank: ranks.fallback })
    else variables.set(name, { raw, origin: variable, rank: ranks.variable })
  }
  return { variables, fallbacks }
}

/**
 * Reads the variables of Kafka's image. They apply only with `kafka.variables.enable`, because other programs in the same environment use
 * such names too.
 */
function fromKafkaVariables(environment: ConfigSources['environment'], isEnabled: boolean, notes: Notes): GivenSettings {
  const isKafkas = (name: string): boolean =>
    isSettingName(name) ? settingOf(name).kafka === true : name.startsWith(listenerPrefix) || kafkaSetting(name, '') !== null
  const { known = [], others = [] } = Object.groupBy(kafkaVariables(environment), ({ name }) => (isKafkas(name) ? 'known' : 'others'))
  const [message, unused] = isEnabled
    ? ['these variables have no effect: they name no setting of Apache Kafka', others]
    : ['variables of Apache Kafka have no effect unless BAYOU_KAFKA_VARIABLES_ENABLE is true', known]
  if (unused.length > 0) notes.warnings.push({ message, settings: unused.map(({ variable }) => variable).toSorted() })
  const entries = known.map(({ variable, name, value }) => ({ name, raw: kafkaValue(name, value), origin: variable }))
  return fromEntries(isEnabled ? entries : [], ranks.kafkaVariable, notes)
}

function fromFile(path: string, readFile: (path: string) => string, notes: Notes): GivenSettings {
  const broken = (message: string): GivenSettings => {
    notes.problems.push({ setting: 'config', message: `config = ${show(path)}: ${message}` })
    return new Map()
  }
  let content: string
  try {
    content = readFile(path)
  } catch (error) {
    return broken(`the file cannot be read: ${(error as Error).message}`)
  }
  const settings = settingsIn(path, content)
  if (typeof settings === 'string') return broken(settings)
  for (const [name, all] of Map.groupBy(settings, ([each]) => each)) {
    if (name === 'config') broken('config cannot be set inside a configuration file')
    else if (all.length > 1 && isSettingName(name)) broken(`${name} is set more than once`)
  }
  const entries = settings.map(([name, raw]) => ({ name, raw, origin: path }))
  return fromEntries(entries, ranks.file, notes)
}

/** Sorts entries with dotted names into our settings, settings of single listeners, and settings that only Kafka has. */
function fromEntries(
  entries: readonly { readonly name: string; readonly raw: unknown; readonly origin: string }[],
  rank: number,
  notes: Notes,
): GivenSettings {
  const given: GivenSettings = new Map()
  const translations = new Map<SettingName, { readonly raw: unknown; readonly rank: number; readonly origin: string }>()
  const overrides: Record<string, unknown> = {}
  for (const { name, raw, origin } of entries) {
    if (name === 'controller.listener.names') notes.controllers = String(raw)
    if (name.startsWith(listenerPrefix)) {
      overrides[name.slice(listenerPrefix.length)] = raw
      given.set('listener.name', { raw: overrides, origin, rank })
    } else if (isSettingName(name)) {
      given.set(name, { raw, origin, rank })
    } else {
      const kafka = kafkaSetting(name, raw)
      if (kafka === null) notes.problems.push(unknown(name, raw, origin, settingNames))
      else if (kafka.kind === 'ignored') notes.ignored.push(name)
      else if (kafka.kind === 'refused') {
        notes.problems.push({ setting: name, message: `${name} = ${shownFor(name, raw)} (from ${origin}): ${kafka.reason}` })
      } else if (kafka.rank > (translations.get(kafka.name)?.rank ?? 0))
        translations.set(kafka.name, { ...kafka, origin: `${origin}, ${name}` })
    }
  }
  for (const [name, { raw, origin }] of translations) if (!given.has(name)) given.set(name, { raw, origin, rank })
  return given
}

function unknown(name: string, raw: unknown, origin: string, names: readonly string[]): ConfigProblem {
  const meant = similarTo(name, names)
  const hint = meant.length === 0 ? 'bayou config lists all settings' : `did you mean ${meant.join(' or ')}?`
  // If the name resembles no setting, its value may be a secret. It is hidden unless it is too short to be one.
  const value = meant.length === 0 && show(raw).length > 5 ? '***' : shownFor([name, ...meant].join(' '), raw)
  return { setting: name, message: `unknown setting ${name} = ${value} (from ${origin}): ${hint}` }
}

/** The maximum number of suggested names. If more match, none is suggested. */
const hintsMax = 3

/**
 * Returns the nearest name by edit distance, or else the names that contain the same words, such as `default.replication.factor` for
 * `replication.factor`.
 */
function similarTo(name: string, names: readonly string[]): readonly string[] {
  const nearest = closest(name, names)
  if (distance(name, nearest) <= Math.max(2, name.length / 4)) return [nearest]
  const wordsOf = (text: string): string[] =>
    text
      .toLowerCase()
      .split(/[^a-z0-9]+/)
      .filter(word => word !== '' && word !== 'bayou')
  const words = wordsOf(name)
  const related = names.filter(candidate => words.every(word => wordsOf(candidate).includes(word)))
  return words.length > 0 && related.length <= hintsMax ? related : []
}

function impossible(
  name: SettingName,
  { raw, origin, rank }: Given,
  issues: readonly { readonly code?: string; readonly message: string }[],
): ConfigProblem {
  const setting = settingOf(name)
  const value = setting.secret === true ? '***' : show(raw)
  // The value of `listener.name` is secret and not shown, so the message names the faulty override instead.
  const problem = name === 'listener.name' ? issues.find(({ code }) => code === 'custom') : undefined
  if (problem !== undefined) return { setting: name, message: `listener.name.${problem.message} (from ${origin})` }
  const spelling = typeof raw === 'string' && setting.secret !== true ? nearestWord(raw, setting.words) : ''
  const hint = rank === ranks.file && setting.type === 'string' ? spelling + yamlHint(raw) : spelling
  return { setting: name, message: `${name} = ${value} (from ${origin}): expected ${setting.allowed}${hint}` }
}

/** Returns a "did you mean" hint with the word nearest to `raw`, or '' if none is near. */
function nearestWord(raw: string, words: readonly string[] | undefined): string {
  if (words === undefined) return ''
  const word = closest(raw, words)
  return distance(raw, word) <= 3 ? `; did you mean ${word}?` : ''
}

function relationProblems(config: Config, origins: Record<SettingName, string>): ConfigProblem[] {
  return brokenRelations(config).map(problem => {
    const { name } = problem
    const what = `${name} = ${show(settingOf(name).format(config[name]))} (from ${origins[name]})`
    if ('advice' in problem) return { setting: name, message: `${what}: ${problem.advice}` }
    return { setting: name, message: `${what}: expected ${problem.allowed}; ${problem.other} comes from ${origins[problem.other]}` }
  })
}

/** Formats the value of an undeclared setting for a message. Returns `***` if one of the names suggests a secret. */
function shownFor(names: string, raw: unknown): string {
  return /pass|pwd|secret|jaas|credential|key|chain|listener.name|token|users/i.test(names) ? '***' : show(raw)
}

function show(raw: unknown): string {
  return typeof raw === 'string' ? JSON.stringify(raw) : (JSON.stringify(raw) ?? String(raw))
}

function readText(path: string): string {
  return readTextFile(path, fileBytesMax)
}
