/** The texts that may follow the clock of a time. */

/** Besides RFC 3339: `+01` of PostgreSQL, ` UTC` of BigQuery, ` +0100 CET` of Go, and `+01:00[Europe/Paris]` of Java. */
export const zoneText = String.raw`(?:[Zz]| UTC| ?[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?(?: [A-Z]{3,5})?)(?:\[[\w/+:-]{1,40}\])?`
const zonePattern = new RegExp(`^(?:${zoneText})?$`)

export interface Zone {
  readonly bytes: Uint8Array
  /** In seconds. */
  readonly offset: number
  /** Its number in proofs (`proofs.ts`), or 0 if it has none. */
  readonly id: number
}

/** The first so many zones of a thread get an id, which they keep. */
const zonesMax = 2000
const zones = new Map<string, Zone>()

/** Returns null if the text is neither a zone nor empty. */
export function zoneOf(text: string): Zone | null {
  if (zones.has(text) || !zonePattern.test(text)) return zones.get(text) ?? null
  const [, sign, hours = 0, minutes = 0] = /^ ?([+-])(\d\d):?(\d\d)?/.exec(text) ?? []
  const offset = ((sign === '-' ? -60 : 60) * (Number(hours) * 60 + Number(minutes))) | 0
  const bytes = Uint8Array.from(text, character => character.charCodeAt(0))
  const zone = { bytes, offset, id: zones.size < zonesMax ? zones.size + 1 : 0 }
  // Clone the text: a substring would keep the whole original string alive.
  if (zone.id !== 0) zones.set(structuredClone(text), zone)
  return zone
}
