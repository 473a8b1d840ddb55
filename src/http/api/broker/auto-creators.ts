/** The clients of this broker that would create a topic again if it were deleted. */
import type { Output } from '../contract/routes.ts'
import type { AdminParts } from './parts.ts'

type Clients = Output<'GET /topics/:topic/auto-creators'>['clients']

const CLIENTS_MAX = 100

export async function autoCreatorsReport({ broker: { topics, authorizer } }: AdminParts, name: string): Promise<Clients> {
  const topic = topics.byName(name)
  const allowed = (topic === null ? [] : topics.autoCreators.of(topic.id)).filter(({ principal, clientHost }) => {
    const access = authorizer?.accessOf(principal, clientHost)
    return access === undefined || access.can('CREATE', 'CLUSTER') || access.can('CREATE', 'TOPIC', name)
  })
  return distinctClients(allowed.map(({ clientId, clientHost }) => ({ clientId: clientId ?? '', host: clientHost.replace(/^\//, '') })))
}

/** A client has several connections. */
export function distinctClients(clients: Clients): Clients {
  return [...new Map(clients.map(client => [`${client.host} ${client.clientId}`, client])).values()].slice(0, CLIENTS_MAX)
}
