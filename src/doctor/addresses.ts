/** Checks whether clients can use the addresses that brokers advertise. */
import { connect } from 'node:net'
import type { BoundEndpoint } from '../api/common/services.ts'
import { isLoopback } from '../config/addresses.ts'
import { formatAddress } from '../config/setting.ts'
import type { Address } from '../config/setting.ts'
import { ok } from './finding.ts'
import type { Finding } from './finding.ts'

const CONNECT_MS = 3000

export function* checkAdvertised(endpoints: readonly BoundEndpoint[]): Generator<Finding> {
  for (const { name, address, advertised, oneAddress: told = advertised } of endpoints) {
    const finding = { id: 'address.advertised', subject: `listener ${name}` }
    const facts = `The listener is bound to ${formatAddress(address)} and advertises ${formatAddress(told)}`
    if (!isLoopback(address.host) && isLoopback(told.host)) {
      const advice =
        'If clients run on other machines or in other containers, set advertise or advertised.listeners to a host name that they can reach.'
      yield {
        ...finding,
        severity: 'warning',
        message: `${facts}, a loopback address, so remote clients will try to connect to their own machine.`,
        advice,
      }
    } else if (isLoopback(address.host) && !isLoopback(told.host)) {
      const advice = 'Unless a proxy on this machine forwards that address, set listen or listeners to an address that clients can reach.'
      yield { ...finding, severity: 'warning', message: `${facts}, but it only accepts connections from the local machine.`, advice }
    } else yield ok(finding.id, finding.subject, `${facts}.`)
  }
}

/**
 * Returns the listeners that only this machine can reach, and that send clients to another of its ports where nothing listens. Other
 * addresses cannot be judged from here: a container's published port or a load balancer may be closed to the broker itself.
 */
export async function withDeadPorts(endpoints: readonly BoundEndpoint[]): Promise<BoundEndpoint[]> {
  const local = endpoints.filter(
    ({ address, advertised }) => isLoopback(address.host) && isLoopback(advertised.host) && address.port !== advertised.port,
  )
  const problems = await Promise.all(local.map(({ advertised }) => whyUnreachable(advertised)))
  return local.filter((_, index) => problems[index] === 'ECONNREFUSED')
}

/** Connects to each broker from this machine, as a client would after its first request. */
export function checkReachable(brokers: readonly (Address & { readonly id: number })[]): Promise<Finding[]> {
  return Promise.all(
    brokers.map(async broker => {
      const [id, subject, address] = ['address.reachable', `broker ${broker.id}`, formatAddress(broker)]
      const problem = await whyUnreachable(broker)
      if (problem === null) return ok(id, subject, `${address} accepts connections from this machine.`)
      const message = `The broker advertises ${address}, which this machine cannot reach (${problem}).`
      const advice =
        'If clients run on this machine, set advertise or advertised.listeners to a host and port that they can reach, such as the published port of a container. Alternatively, set one.address to serve all brokers through a single address.'
      return { id, severity: 'warning', subject, message, advice } as const
    }),
  )
}

function whyUnreachable({ host, port }: Address): Promise<string | null> {
  const socket = connect({ host, port, timeout: CONNECT_MS })
  return new Promise<string | null>(resolve => {
    socket.on('connect', () => resolve(null))
    socket.on('timeout', () => resolve('connection timed out'))
    socket.on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message))
  }).finally(() => socket.destroy())
}

/** `cutFrom` has the ids of the brokers that the broker `nodeId` reaches only through the store. */
export function checkCuts(nodeId: number, cutFrom: readonly number[]): Finding[] {
  if (cutFrom.length === 0) return []
  const message = `This broker has no network connectivity to broker ${cutFrom.join(', ')}. Requests between them are relayed through the object store, which is slow.`
  const advice = 'Check the firewalls, network policies and routes between their advertised addresses, in both directions.'
  return [{ id: 'cluster.cut', severity: 'error', subject: `broker ${nodeId}`, message, advice }]
}
