/**
 * The first defaults of those topic configs whose default has changed since. They stay in force for a topic whose record states no value,
 * so a new default reaches only new topics (ADR 11).
 */
export const firstDefaults: Readonly<Record<string, string>> = { 'retention.ms': '604800000', 'bayou.value.format': 'bytes' }
