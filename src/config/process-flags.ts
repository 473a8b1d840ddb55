/** The settings in which the brokers of `--processes` differ: node id and ports. */
import { listenersOf } from './listeners.ts'
import { formatAddress } from './setting.ts'
import type { Address } from './setting.ts'
import type { Config } from './settings.ts'

/** The flags that process `index`, counted from 0, gets in place of those of the command line. Port 0 stays, so each process finds a free one. */
export function processFlags(config: Config, index: number): string[] {
  const offset = index * portStep(config)
  const moved = ({ host, port }: Address): string => formatAddress({ host, port: port === 0 ? 0 : port + offset })
  const listeners = listenersOf(config)
  const isNamed = config.listeners !== ''
  const listOf = (field: 'address' | 'advertised'): string =>
    listeners.flatMap(({ name, [field]: address }) => (address === null ? [] : `${isNamed ? `${name}://` : ''}${moved(address)}`)).join(',')
  const nodeId = config['node.id']
  const flags = {
    '--processes': '1',
    '--node-id': typeof nodeId === 'number' ? String(nodeId + index) : '',
    [isNamed ? '--listeners' : '--listen']: listOf('address'),
    [isNamed ? '--advertised-listeners' : '--advertise']: listOf('advertised'),
    '--http': config.http === null ? '' : moved(config.http),
  }
  return Object.entries(flags).flatMap(([flag, value]) => (value === '' ? [] : [flag, value]))
}

/** The smallest distance between the ports of two processes at which no port is used twice: 2 for listeners on 9092 and 9093. */
function portStep(config: Config): number {
  const ports = [...listenersOf(config).map(({ address }) => address.port), config.http?.port ?? 0].filter(port => port !== 0)
  const distances = ports.flatMap(port => ports.filter(other => other > port).map(other => other - port))
  for (let step = 1; ; step++) if (!distances.some(distance => distance % step === 0 && distance / step < config.processes)) return step
}
