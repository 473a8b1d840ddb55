/** Settings that matter only if the brokers are in several zones (docs/CLUSTERS.md). */
import { BlockList, isIP } from 'node:net'
import { z } from 'zod'
import { integer, integerOrAuto, oneOf } from './setting.ts'
import type { Setting } from './setting.ts'

export interface ZoneSubnets {
  readonly zone: string
  readonly subnets: BlockList
}

const SUBNETS_LENGTH_MAX = 65_536

/** Parses `a=10.0.0.0/20,10.1.0.0/20;b=10.0.16.0/20`. Returns null for other texts. */
export function parseZoneSubnets(text: string): ZoneSubnets[] | null {
  const zones: ZoneSubnets[] = []
  for (const entry of text.split(';').filter(one => one.trim() !== '')) {
    const [zone = '', list, ...rest] = entry.split('=').map(part => part.trim())
    if (zone === '' || list === undefined || rest.length > 0) return null
    const subnets = new BlockList()
    for (const subnet of list.split(',')) {
      const [, address = '', prefix] = /^([^/%]+)\/(\d{1,3})$/.exec(subnet.trim()) ?? []
      const family = isIP(address)
      if (family === 0 || Number(prefix) > (family === 4 ? 32 : 128)) return null
      subnets.addSubnet(address, Number(prefix), family === 4 ? 'ipv4' : 'ipv6')
    }
    zones.push({ zone, subnets })
  }
  return zones
}

const subnets: Setting<string> = {
  schema: z.string().refine(text => text.length <= SUBNETS_LENGTH_MAX && parseZoneSubnets(text) !== null),
  default: '',
  doc: 'Maps client IP addresses to availability zones. The first matching zone applies, and zone=NAME in a client id overrides it.',
  allowed: `zones with their subnets, such as a=10.0.0.0/20,10.1.0.0/20;b=10.0.16.0/20 (at most ${SUBNETS_LENGTH_MAX} characters)`,
  type: 'string',
  format: String,
}

export const zoneSettings = {
  'zone.routing': oneOf(
    'auto',
    ['auto', 'on', 'off'],
    "Whether to route clients to brokers in their own availability zone (broker.rack), which read other zones' records from the object store. `auto` means off with the low-latency profile, and on otherwise.",
  ),
  'zone.subnets': subnets,
  'zone.cache.bytes': integer(
    64 * 1024 * 1024,
    0,
    Number.MAX_SAFE_INTEGER,
    'Size of the in-memory cache for write-ahead log segments from brokers in other zones, in bytes.',
  ),
  'parcel.interval.ms': integerOrAuto(
    0,
    1000,
    'How long this broker collects Produce requests for leaders in other zones into a parcel, in milliseconds. A parcel is one object that is passed through the object store. 0 forwards requests over the network. `auto` means 250 with the low-cost profile, and 0 otherwise.',
  ),
  'parcel.min.bytes': integer(
    280 * 1024,
    0,
    4 * 1024 * 1024,
    'Minimum size of a parcel (see parcel.interval.ms), in bytes. Smaller amounts are forwarded over the network, which then costs less than the object store requests.',
  ),
}
