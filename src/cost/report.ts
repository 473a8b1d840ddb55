/** The text of `bayou cost`: a table of the monthly bill by cause and store, and the settings that would change it most. */
import { safeBudgetDollars } from './budget.ts'
import { SPREAD_FROM } from '../../storage/cluster/packing.ts'
import type { StoreCause } from '../../storage/objects/metered-store.ts'
import { budgetDollarsMin } from '../config/relations.ts'
import { presets } from '../config/settings.ts'
import { monthlyBill } from './bill.ts'
import type { Bill, Usage } from './bill.ts'
import { requestClass, storePrices } from './prices.ts'
import { describeSetup } from './setup.ts'
import type { BrokerShare, Setup } from './setup.ts'
import { zoneHint } from './zones.ts'

const causes: Readonly<Record<StoreCause, string>> = {
  lane: 'write-ahead log',
  tables: 'commits to tables',
  maintenance: 'merging and clean-up',
  reads: 'consumers that are behind',
  parcels: 'parcels for other zones',
  backups: 'scheduled backups',
  metadata: 'metadata',
}

/** Causes that get a row only if they occur in the bill. */
const optionalCauses: ReadonlySet<StoreCause> = new Set(['parcels', 'backups'])

/** A hint that saves less than this share of the bill is not shown. */
const HINT_SHARE = 0.1
/** Writes to the write-ahead log per second with `lane.interval.ms=250`. */
const PACED_WRITES = 4
/** A cluster packs below half of its limit of traffic, in which a byte counts when it is written and again when it is read. */
const PACKED_BYTES_PER_SECOND = SPREAD_FROM.traffic / 4

/**
 * Returns the report. `source` says what was observed, and completes the opening words "From …". `setup` is that of the `busiest` broker.
 */
export function costReport(
  usage: Usage,
  source: string,
  setup?: Setup,
  {
    busiest = { name: 'The broker', usage },
    notes = [],
  }: { readonly busiest?: BrokerShare | undefined; readonly notes?: readonly string[] } = {},
): string {
  const bills = storePrices.map(prices => monthlyBill(usage, prices))
  const hints = hintsFor(busiest.usage, usage, bills[0]!, setup)
  return [
    `From ${source}. US dollars for a month at this rate, without traffic out of the region:`,
    '',
    ...billTable(bills, usage.storedBytes !== null),
    '',
    ...(notes.length === 0 ? [] : [...notes, '']),
    ...(setup === undefined ? [] : [...describeSetup(setup, usage, busiest), '']),
    ...(hints.length === 0
      ? ['No setting would change much.']
      : ['What would change it most (S3 Standard):', ...hints.map(hint => `- ${hint}`)]),
    '',
  ].join('\n')
}

/** Returns the lines of the table. `bills`: one for each of `storePrices`. */
export function billTable(bills: readonly Bill[], isStorageKnown: boolean): string[] {
  const shown = (Object.keys(causes) as StoreCause[]).filter(cause => !optionalCauses.has(cause) || bills[0]!.byCause.has(cause))
  const rows = [
    ['', ...storePrices.map(({ name }) => name)],
    ...shown.map(cause => [causes[cause], ...bills.map(bill => dollars(bill.byCause.get(cause) ?? 0))]),
    ['storage', ...bills.map(({ storage }) => (isStorageKnown ? dollars(storage) : '?'))],
    ...(bills[0]!.betweenZones > 0 ? [['traffic between zones', ...bills.map(({ betweenZones }) => dollars(betweenZones))]] : []),
    ['total', ...bills.map(({ total }) => dollars(total))],
  ]
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map(row => row[column]!.length)))
  return rows.map(row => row.map((cell, column) => (column === 0 ? cell.padEnd(widths[0]!) : cell.padStart(widths[column]!))).join('  '))
}

/** Budgets and intervals apply to each broker, so their hints are for the `usage` of one. The others are for the `cluster` and its `bill`. */
function hintsFor(usage: Usage, cluster: Usage, bill: Bill, setup: Setup | undefined): string[] {
  const hints: { readonly saved: number; readonly text: string }[] = []
  const cost = (cause: StoreCause): number => bill.byCause.get(cause) ?? 0
  const laneWrites = writesPerSecond(usage, 'lane')
  const { byCause } = monthlyBill(usage, storePrices[0])
  const own = (cause: StoreCause): number => byCause.get(cause) ?? 0
  const writes = own('lane') + own('tables') + own('maintenance')
  const { 'cost.budget.dollars': usualBudget } = presets.balanced
  if (setup !== undefined && setup.budgetDollars > 0) {
    const half = Math.ceil(setup.budgetDollars / 2)
    const isRisky = half < safeBudgetDollars(storePrices.find(({ name }) => name === setup.laneStore) ?? storePrices[0])
    if (half >= budgetDollarsMin)
      hints.push({
        saved: Math.min(own('lane'), writes - half),
        text: `cost.budget.dollars=${half}: producers that never pause wait longer${isRisky ? ', and a bulk load can time out' : ''}`,
      })
  }
  if (laneWrites > PACED_WRITES * 1.5) {
    if (setup?.profile === 'low-latency' && setup.budgetDollars === 0) {
      const text = `profile=balanced: writes follow a budget of $${usualBudget}; producers that never pause wait up to 100 ms longer`
      hints.push({ saved: writes - usualBudget, text })
    }
    const saved = own('lane') * (1 - PACED_WRITES / laneWrites)
    hints.push({
      saved,
      text: `lane.interval.ms=250: ${PACED_WRITES} writes per second instead of ${laneWrites.toFixed(0)}; producers wait up to 250 ms longer`,
    })
  }
  const allWrites = writesPerSecond(cluster, 'lane')
  const laneBytes = cluster.requests.reduce((sum, { cause, bytes }) => sum + (cause === 'lane' ? bytes : 0), 0)
  if (setup?.profile === 'balanced' && allWrites > laneWrites * 1.5 && laneBytes / cluster.seconds < PACKED_BYTES_PER_SECOND)
    hints.push({
      saved: cost('lane') * (1 - laneWrites / allWrites),
      text: 'leader.packing.enable=true on all brokers, and no pinned topics: one broker leads a small load, and its failure pauses all clients',
    })
  hints.push(
    zoneHint(bill.betweenZones),
    {
      saved: cost('tables') * 0.8,
      text: 'table.flush.interval.ms five times as long, for the broker or for quiet topics: their records come into the tables later',
    },
    { saved: cost('backups') / 2, text: 'backup.interval.ms twice as long: a restore can lose more' },
    { saved: cost('reads') / 2, text: 'cache.bytes: consumers that find their records in memory cost nothing' },
    {
      saved: cost('maintenance') / 2,
      text: 'log.cleaner.backoff.ms and log.cleaner.min.cleanable.ratio: compaction by key that runs more rarely',
    },
  )
  return hints
    .filter(({ saved }) => saved > bill.total * HINT_SHARE)
    .toSorted((a, b) => b.saved - a.saved)
    .map(({ saved, text }) => `up to $${dollars(saved)} less with ${text}`)
}

function writesPerSecond({ seconds, requests }: Usage, of: StoreCause): number {
  return (
    requests.reduce(
      (sum, { cause, operation, requests: count }) => sum + (cause === of && requestClass[operation] === 'writes' ? count : 0),
      0,
    ) / seconds
  )
}

function dollars(amount: number): string {
  return amount.toFixed(2)
}
