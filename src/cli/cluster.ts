/** `bayou cluster`: the brokers with their health and their settings, and the last step of an upgrade. */
import type { Command } from 'commander'
import type { BrokerStatus } from '../contract/cluster.ts'
import { formatAddress } from '../config/setting.ts'
import { wholeNumber } from './arguments.ts'
import type { Cli } from './host.ts'
import { onBroker, yesOption } from './session.ts'
import type { Session } from './session.ts'
import type { Cell } from './terminal/terminal.ts'
import { bytesText, secondsText } from './terminal/units.ts'

const titles = ['BROKER', 'ADDRESS', 'RACK', 'TOPICS', 'PARTITIONS']
const healthStyles = { ok: 'green', degraded: 'yellow', down: 'red' } as const

export function cluster(command: Command, cli: Cli): void {
  onBroker(
    command.command('describe').alias('info').description('show the brokers and, over HTTP, their health and the estimated monthly cost'),
    cli,
    describe,
  )
  onBroker(
    command
      .command('settings')
      .description("show a running broker's settings, with secrets hidden")
      .option('--id <id>', 'broker id (default: the broker that receives the request)', wholeNumber)
      .option('-a, --all', 'include settings that are not explicitly set'),
    cli,
    settings,
  )
  onBroker(
    command
      .command('upgrade')
      .description('finish an upgrade: allow the stored formats of this release')
      .option(...yesOption),
    cli,
    upgrade,
  )
}

async function describe({ api, terminal, show }: Session): Promise<void> {
  const overview = await api.overview()
  if (overview === null) {
    const result = await api.call('GET /brokers', {})
    return show(result, () => {
      terminal.fields({ Cluster: result.clusterId })
      terminal.section(
        titles,
        result.brokers.map(one => [String(one.id), formatAddress(one), one.rack, one.topics, one.partitions]),
      )
      terminal.note('To see health and cost, set the HTTP address (--url or BAYOU_URL). This requires DESCRIBE permission on the cluster.')
    })
  }
  const { clusterId, store, health, topics, partitions, internal, groups, brokers, placement, bill } = overview
  const [cost] = bill.stores
  show(overview, () => {
    terminal.fields({
      Cluster: clusterId,
      Store: store,
      Health: { text: [health.status, ...health.reasons].join('; '), style: healthStyles[health.status] },
      Topics: withInternal(topics, internal?.topics),
      Partitions: withInternal(partitions, internal?.partitions),
      Groups: groups,
      ...(placement !== undefined && { Leaders: `${placement.mode}: ${placement.reason}` }),
      Bill:
        cost === undefined
          ? null
          : `$${cost.total.toFixed(2)} a month on ${cost.name}, at the rate of the last ${secondsText(bill.seconds)}`,
    })
    terminal.section(
      [...titles, 'STATE', 'VERSION', 'UPTIME', 'CONNECTIONS', 'MEMORY'],
      brokers.map(one => [String(one.id), formatAddress(one), one.rack, one.topics, one.partitions, ...statusCells(one.status)]),
    )
  })
}

/** The rows of the brokers count the internal ones too. */
function withInternal(own: number, internal = 0): Cell {
  return internal === 0 ? own : `${own} (${own + internal} with internal topics)`
}

function statusCells(status: BrokerStatus | null): Cell[] {
  if (status === null) return [{ text: 'no answer', style: 'red' }, null, null, null, null]
  const { notReady, version, startedAt, sampledAt, connections, memoryBytes } = status
  const state: Cell = notReady === null ? { text: 'ready', style: 'green' } : { text: 'not ready', style: 'red' }
  return [state, version, secondsText((sampledAt - startedAt) / 1000), connections, bytesText(memoryBytes)]
}

async function settings({ api, terminal, show }: Session, { id, all }: { id?: number; all?: boolean }): Promise<void> {
  const result = await api.call('GET /settings', { broker: id })
  const shown = result.settings.filter(({ isDefault }) => all === true || !isDefault)
  show({ ...result, settings: shown }, () =>
    terminal.table(
      ['NAME', 'VALUE', 'DEFAULT'],
      shown.map(setting => [setting.name, setting.value ?? '***', { text: setting.default, style: 'dim' }]),
    ),
  )
}

async function upgrade({ api, terminal, show, confirm }: Session): Promise<void> {
  await confirm('Allow the stored formats of this release? Earlier releases can then no longer open the store.')
  const result = await api.call('POST /cluster/upgrade', {})
  show(result, () => terminal.line(`The journal has level ${result.level}.`))
}
