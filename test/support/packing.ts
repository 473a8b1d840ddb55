/** The settings with which a cluster writes as with `balanced` and packs, also in releases whose `balanced` does not. */
import { presets } from '../../src/config/settings.ts'

export const packingSettings = { ...presets.balanced, profile: 'low-cost', 'cost.budget.dollars': 175 } as const

export const packingFlags: Record<string, string> = Object.fromEntries(
  Object.entries(packingSettings).map(([name, value]) => [`--${name.replaceAll('.', '-')}`, String(value)]),
)
