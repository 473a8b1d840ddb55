/** The clients of this broker that would create a topic again if it were deleted. */
import type { AutoCreator } from '../../../topics/auto-creators.ts'
import type { AdminParts } from './parts.ts'

const CLIENTS_MAX = 100

export async function autoCreatorsReport({ broker: { topics } }: AdminParts, name: string): Promise<AutoCreator[]> {
  const topic = topics.byName(name)
  return topic === null ? [] : distinctClients(topics.autoCreators.of(topic))
}

/** A client has several connections. */
export function distinctClients(clients: readonly AutoCreator[]): AutoCreator[] {
  return [...new Map(clients.map(client => [`${client.host} ${client.clientId}`, client])).values()].slice(0, CLIENTS_MAX)
}
