/**
 * The ACLs of the cluster, which the journal holds as resources: one for each pattern, whose configs are the entries. The setting `acls` and
 * `declarations.file` can name further ones, which clients cannot delete.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { Clock } from '../../storage/env.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { lengthOf, resourceKey } from '../../storage/journal/state.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { Config } from '../config/settings.ts'
import { idleDenial } from '../security/acl-warnings.ts'
import { entryText, parseAcl, parseEntry, parsePattern, patternText } from '../security/acls.ts'
import type { Acl, AclEntry, ResourcePattern } from '../security/acls.ts'
import type { AclEntries } from '../security/authorizer.ts'
import { SecuritySettingError } from '../security/setting-error.ts'
import { appendChange, givenUp } from './change.ts'
import { configsTotalProblem } from './metadata-limits.ts'

/** Why ACLs were not changed, with an error code of the protocol. */
export interface AclProblem {
  readonly code: number
  readonly message: string
}

/** Maximum number of ACLs of all resources together. Every broker holds them in memory. */
const aclsMax = 100_000

export class AclStore {
  readonly #journal: Journal
  readonly #clock: Clock
  readonly #configured = new Map<string, Record<string, string>>()
  #seen: { readonly resources: JournalState['resources'] | null; readonly texts: readonly string[]; readonly acls: AclEntries } = {
    resources: null,
    texts: [],
    acls: new Map(),
  }

  constructor(journal: Journal, clock: Clock) {
    this.#journal = journal
    this.#clock = clock
  }

  /** Replaces the ACLs that come from the settings. */
  configure(configured: readonly Acl[]): void {
    this.#configured.clear()
    this.#seen = { ...this.#seen, resources: null }
    for (const [name, entries] of Map.groupBy(configured, patternText)) {
      this.#configured.set(name, Object.fromEntries(entries.map(entry => [entryText(entry), ''])))
    }
  }

  /** Whether the ACL comes from the settings. */
  isConfigured(acl: Acl): boolean {
    return this.#configured.get(patternText(acl))?.[entryText(acl)] !== undefined
  }

  has(acl: Acl): boolean {
    const stored = this.#journal.state.resources.get(resourceKey('acl', patternText(acl)))
    return stored?.configs[entryText(acl)] !== undefined || this.isConfigured(acl)
  }

  /** Reads the changes of other processes. Returns null if `all` has every ACL that was durable before the call. */
  async catchUp(): Promise<AclProblem | null> {
    const outcome = await appendChange<never>(this.#journal, this.#clock, () => [])
    return outcome.kind === 'appended' ? null : { code: KafkaError.REQUEST_TIMED_OUT, message: givenUp({ kind: 'aborted' }) }
  }

  /** All ACLs. The same object as before unless they have changed. */
  all(): AclEntries {
    const { resources } = this.#journal.state
    if (this.#seen.resources !== resources) {
      const byPattern = new Map(this.#configured)
      for (const { resource, name, configs } of resources.values()) {
        if (resource === 'acl') byPattern.set(name, byPattern.has(name) ? { ...byPattern.get(name), ...configs } : configs)
      }
      const records = Array.from(byPattern, ([name, configs]) => ({ name, configs }))
      // Other resources change more often than ACLs, so compare the texts and parse again only if they differ.
      const texts = records.flatMap(({ name, configs }) => [name, ...Object.keys(configs)])
      const isSame = texts.length === this.#seen.texts.length && texts.every((text, i) => text === this.#seen.texts[i])
      this.#seen = { resources, texts, acls: isSame ? this.#seen.acls : parsed(records) }
    }
    return this.#seen.acls
  }

  /** Adds ACLs. Those that exist already stay. Returns null if they are durable and in force. */
  async create(acls: readonly Acl[]): Promise<AclProblem | null> {
    return await this.#change(acls, (configs, texts) => ({ ...configs, ...Object.fromEntries(texts.map(text => [text, ''])) }))
  }

  /** Removes ACLs. Returns null if they are no longer in force. */
  async delete(acls: readonly Acl[]): Promise<AclProblem | null> {
    return await this.#change(acls, (configs, texts) => {
      const gone = new Set(texts)
      return Object.fromEntries(Object.entries(configs).filter(([text]) => !gone.has(text)))
    })
  }

  async #change(
    acls: readonly Acl[],
    change: (configs: Readonly<Record<string, string>>, texts: readonly string[]) => Readonly<Record<string, string>>,
  ): Promise<AclProblem | null> {
    if (acls.length === 0) return null
    const byPattern = Map.groupBy(acls, patternText)
    const outcome = await appendChange(this.#journal, this.#clock, state => {
      let added = 0
      let count = 0
      const changes = [...byPattern].flatMap(([name, entries]) => {
        const current = state.resources.get(resourceKey('acl', name))?.configs ?? {}
        const configs = change(current, entries.map(entryText))
        added += lengthOf(configs) - lengthOf(current)
        count += Object.keys(configs).length - Object.keys(current).length
        const isSame = Object.keys(configs).length === Object.keys(current).length
        return isSame ? [] : [{ type: 'resource-configs-set' as const, resource: 'acl' as const, name, configs }]
      })
      const tooMuch =
        configsTotalProblem(state, added) ??
        (count > 0 && countOfAcls(state) + count > aclsMax ? `There can be at most ${aclsMax} ACLs.` : null)
      return tooMuch === null ? changes : { kind: 'refused' as const, reason: { code: KafkaError.POLICY_VIOLATION, message: tooMuch } }
    })
    if (outcome.kind === 'appended') return null
    return outcome.kind === 'refused' ? outcome.reason : { code: KafkaError.REQUEST_TIMED_OUT, message: givenUp(outcome) }
  }
}

/** Parses the setting `acls`. Throws SecuritySettingError. */
export function configuredAcls({ acls }: Pick<Config, 'acls'>): readonly Acl[] {
  return acls.split(/[;\n]/).flatMap(text => {
    if (text.trim() === '') return []
    const acl = parseAcl(text)
    if (acl === null)
      throw new SecuritySettingError(
        `acls has "${text.trim()}", which is not an ACL such as "TOPIC:LITERAL:orders ALLOW READ * User:alice"`,
      )
    const idle = idleDenial(acl)
    if (idle !== null) throw new SecuritySettingError(`in acls, ${idle}`)
    return [acl]
  })
}

/** The number of ACLs in the journal. */
export function countOfAcls({ resources }: JournalState): number {
  let count = 0
  for (const { resource, configs } of resources.values()) if (resource === 'acl') count += Object.keys(configs).length
  return count
}

function parsed(records: readonly { readonly name: string; readonly configs: Readonly<Record<string, string>> }[]): AclEntries {
  const acls = new Map<ResourcePattern, readonly AclEntry[]>()
  for (const { name, configs } of records) {
    const pattern = parsePattern(name)
    if (pattern !== null)
      acls.set(
        pattern,
        Object.keys(configs).flatMap(text => parseEntry(text) ?? []),
      )
  }
  return acls
}
