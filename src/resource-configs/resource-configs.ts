/**
 * The configs of groups (KIP-848) and of subscriptions to metrics of clients (KIP-714). The journal holds them. A resource of these kinds
 * exists as long as it has a config of its own.
 */
import { configSource } from '../../protocol/messages/32-describe-configs.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { Clock } from '../../storage/env.ts'
import type { ResourceKind } from '../../storage/journal/entries.ts'
import { resourceLength } from '../../storage/journal/holdings.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { lengthOf, resourceKey } from '../../storage/journal/state.ts'
import type { JournalState, ResourceRecord } from '../../storage/journal/state.ts'
import type { Config } from '../config/settings.ts'
import type { Owner } from '../quotas/shares.ts'
import { appendChange, givenUp } from '../metadata/change.ts'
import { settingValues } from '../topics/describe-configs.ts'
import type { DescribedConfig, Origins } from '../topics/describe-configs.ts'
import { errorText } from '../../protocol/error-text.ts'
import { admitsGrowth, configsGrowthProblem, ownerAfter } from '../metadata/metadata-limits.ts'
import type { ChangeOptions } from '../metadata/metadata-limits.ts'
import { defaultResourceConfig, groupConfigOf, resourceConfigs, resourceConfigsProblem } from './resource-config-definitions.ts'
import type { ConfigurableKind } from './resource-config-definitions.ts'
import { configType } from '../topics/topic-configs.ts'

/** ConfigSource of the protocol: DYNAMIC_CLIENT_METRICS_CONFIG and DYNAMIC_GROUP_CONFIG. */
const ownSource = { 'client-metrics': 7, group: 8 } as const

/** Maximum number of resources of each kind. Every subscription is matched against each client that asks for its metrics. */
const resourcesMax = { 'client-metrics': 100, group: 100_000 } as const

export type ResourceOutcome = { readonly kind: 'ok' } | { readonly kind: 'error'; readonly code: number; readonly message: string }
type Configs = Readonly<Record<string, string>>

export class ResourceConfigs {
  readonly #journal: Journal
  readonly #clock: Clock
  readonly #config: Config
  readonly #origins: Origins
  /** The resources by kind, for the state of the journal that `all` has seen last. Every request of client telemetry reads them. */
  #listed: { readonly resources: JournalState['resources'] | null; readonly byKind: ReadonlyMap<ResourceKind, readonly ResourceRecord[]> } =
    {
      resources: null,
      byKind: new Map(),
    }

  constructor(options: { readonly journal: Journal; readonly clock: Clock; readonly config: Config; readonly origins: Origins }) {
    this.#journal = options.journal
    this.#clock = options.clock
    this.#config = options.config
    this.#origins = options.origins
  }

  /** All resources of a kind that have configs of their own. */
  all(resource: ConfigurableKind): readonly ResourceRecord[] {
    const { resources } = this.#journal.state
    if (this.#listed.resources !== resources) {
      this.#listed = { resources, byKind: Map.groupBy(resources.values(), record => record.resource) }
    }
    return this.#listed.byKind.get(resource) ?? []
  }

  /** The value that a resource has for a config, or null if it has none of its own. */
  value(resource: ConfigurableKind, name: string, config: string): string | null {
    return this.#own(resource, name)[config] ?? null
  }

  /** Returns a config of a group, or its default. */
  ofGroup(groupId: string, name: string): string {
    return groupConfigOf(name, this.#own('group', groupId), this.#config)
  }

  describe(resource: ConfigurableKind, name: string): DescribedConfig[] {
    const own = this.#own(resource, name)
    return resourceConfigs[resource].map(definition => {
      const inherited = typeof definition.default === 'string' ? settingValues(definition.default, this.#config, this.#origins) : []
      const value = own[definition.name]
      const values = value === undefined ? inherited : [{ name: definition.name, value, source: ownSource[resource] }, ...inherited]
      return {
        name: definition.name,
        value: values[0]?.value ?? defaultResourceConfig(definition, this.#config),
        source: values[0]?.source ?? configSource.default,
        readOnly: false,
        sensitive: false,
        type: configType[definition.type],
        documentation: definition.documentation,
        synonyms: values,
      }
    })
  }

  /** Replaces the configs of a resource by the result of `change`. They are durable and in force when this resolves. */
  async alter(
    resource: ConfigurableKind,
    name: string,
    change: (current: Configs) => Configs | { readonly code: number; readonly message: string },
    { validateOnly, owner }: ChangeOptions,
  ): Promise<ResourceOutcome> {
    const build = (state: JournalState): { configs: Configs; owner?: string } | (ResourceOutcome & { kind: 'error' }) => {
      const current = state.resources.get(resourceKey(resource, name))
      const changed = change(current?.configs ?? {})
      if (typeof changed['code'] === 'number') return failed(changed['code'], changed['message'] ?? '')
      const configs = changed as Configs
      const problem = resourceConfigsProblem(resource, configs, this.#config)
      if (problem !== null) return failed(problem.code, problem.message)
      const growth = { before: resourceLength(current), after: name.length + lengthOf(configs), ownerBefore: current?.owner, owner }
      const isNew = current === undefined && Object.keys(configs).length > 0
      const tooMuch = configsGrowthProblem(state, growth) ?? (isNew ? this.#countProblem(state, resource, owner) : null)
      return tooMuch === null ? { configs, ...ownerAfter(growth) } : failed(KafkaError.POLICY_VIOLATION, tooMuch)
    }
    const early = build(this.#journal.state)
    if ('kind' in early) return early
    if (validateOnly === true) return { kind: 'ok' }
    const outcome = await appendChange(this.#journal, this.#clock, state => {
      const built = build(state)
      if ('kind' in built) return { kind: 'refused' as const, reason: built }
      // Deleting the configs of a resource that has none succeeds and changes nothing.
      if (Object.keys(built.configs).length === 0 && !state.resources.has(resourceKey(resource, name))) return []
      return [{ type: 'resource-configs-set', resource, name, ...built }]
    })
    if (outcome.kind === 'refused') return outcome.reason
    return outcome.kind === 'appended' ? { kind: 'ok' } : failed(KafkaError.REQUEST_TIMED_OUT, givenUp(outcome))
  }

  /** Returns an error message if there cannot be another resource of this kind, otherwise null. */
  #countProblem(state: JournalState, resource: ConfigurableKind, owner: Owner): string | null {
    const max = resourcesMax[resource]
    return admitsGrowth(state, 'resources', this.all(resource).length, max, { before: 0, after: 1, owner })
      ? null
      : `There can be at most ${max} resources of the kind ${resource} with configs of their own.`
  }

  #own(resource: ConfigurableKind, name: string): Configs {
    return this.#journal.state.resources.get(resourceKey(resource, name))?.configs ?? {}
  }
}

function failed(code: number, message: string): ResourceOutcome & { kind: 'error' } {
  return { kind: 'error', code, message: errorText(message) }
}
