/** Who a client is, as Kafka writes it: `User:alice`. */
export interface Principal {
  readonly type: 'User' | 'Broker'
  readonly name: string
}

/** A client that has not authenticated. */
export const anonymous: Principal = { type: 'User', name: 'ANONYMOUS' }

/** Another broker of this cluster (ADR 29). It may do everything, and has no quota. */
export const peerBroker: Principal = { type: 'Broker', name: 'peer' }

export function principalText({ type, name }: Principal): string {
  return `${type}:${name}`
}
