/** Decides which registry a link copies, and whether it can. */
import type { JournalState } from '../../../storage/journal/state.ts'
import { ApiError } from '../../contract/api-error.ts'
import { requireConfigDir } from '../admin/config-dir.ts'
import type { AdminContext } from '../admin/context.ts'
import { fromProperties } from '../source/properties-file.ts'
import { SourceError } from '../source/source-error.ts'
import { schemaLinks, takenText } from './linked-registry.ts'
import type { RegistrySettings } from './linked-registry.ts'
import { registryUrlsOf } from './registry-properties.ts'

export interface RegistryCheck {
  readonly subjects: number | null
  readonly findings: readonly { readonly severity: 'error' | 'warning'; readonly message: string }[]
}

const WITHOUT = "With --schema-registry '', the link copies no schemas."

/**
 * Returns the registry to copy: the one that the input names, or else the one in its properties file. The file is not consulted if the
 * brokers use an external registry. Throws ApiError.
 */
export function registryOf(
  { config, env }: AdminContext,
  input: Partial<Record<keyof RegistrySettings, string | undefined>>,
): RegistrySettings | null {
  const { commandConfig } = input
  requireConfigDir(config, commandConfig)
  try {
    const schemaRegistry =
      input.schemaRegistry ??
      (config['schema.registry.url'] === ''
        ? fromProperties(commandConfig, config['link.config.dir'], env.variables ?? {}, registryUrlsOf)
        : '')
    return schemaRegistry === '' ? null : { schemaRegistry: registryUrlsOf(() => schemaRegistry), commandConfig }
  } catch (error) {
    throw new ApiError(400, 'SOURCE_UNUSABLE', (error as Error).message, WITHOUT)
  }
}

/** Checks whether a link can copy this registry. `name` is that link, if it exists. */
export async function checkRegistry(context: AdminContext, settings: RegistrySettings, name?: string): Promise<RegistryCheck> {
  const failed = (message: string): RegistryCheck => ({ subjects: null, findings: [{ severity: 'error', message }] })
  const rival = conflictingLinkOf(context.journal.state, settings, name)
  if (rival !== null) return failed(rival)
  try {
    const registry = await context.schemas.linked(settings)
    const { subjects, taken, own, uncompared } = await registry.survey().finally(() => registry.close())
    const warnings = [
      own > 0 && `the source has not assigned the ids of ${own} of the schemas here; if it does so, the mirrors stop`,
      uncompared > 0 &&
        `${uncompared} of the schemas here were not compared in time; if the source has others with their ids, the mirrors stop`,
    ].flatMap(message => (message === false ? [] : [{ severity: 'warning', message } as const]))
    return { subjects, findings: taken.length > 0 ? [{ severity: 'error', message: takenText(taken) }, ...warnings] : warnings }
  } catch (error) {
    if (!(error instanceof SourceError)) throw error
    return failed(error.message)
  }
}

/** Throws ApiError unless the link can copy the registry. */
export async function requireRegistry(context: AdminContext, settings: RegistrySettings, name: string): Promise<void> {
  const error = (await checkRegistry(context, settings, name)).findings.find(({ severity }) => severity === 'error')
  if (error !== undefined) throw new ApiError(502, 'SOURCE_UNUSABLE', error.message, WITHOUT)
}

/** Returns an error message if another link copies a different registry: the two could assign one id to different schemas. */
function conflictingLinkOf(state: JournalState, { schemaRegistry }: RegistrySettings, name: string | undefined): string | null {
  const rival = schemaLinks(state).find(link => link.name !== name && link.schemaRegistry !== schemaRegistry)
  return rival === undefined ? null : `the link ${rival.name} copies the registry ${rival.schemaRegistry}, and the ids can follow only one`
}
