/**
 * Makes kafkajs leave a broker that hangs or whose machine has gone. By itself it repeats a request that has timed out on the same socket.
 *
 *   const producer = leavingSilentBrokers({ brokers }, kafka => kafka.producer())
 */
import net from 'node:net'
import tls from 'node:tls'
import kafkajs from 'kafkajs'
import type { Admin, Consumer, ISocketFactory, Kafka, KafkaConfig, Producer } from 'kafkajs'

/** A broker that hangs still accepts connections, so its address is avoided for this time. The default retries of kafkajs last longer. */
const AVOID_MS = 5000
const avoided = new Set<string>()

/** Returns the client that `create` returns. When one of its requests times out, it acts as if that broker had crashed. */
export function leavingSilentBrokers<Client extends Producer | Consumer | Admin>(
  config: KafkaConfig,
  create: (kafka: Kafka) => Client,
): Client {
  const sockets = new Set<net.Socket>()
  const socketFactory: ISocketFactory = ({ host, port, ssl, onConnect }) => {
    if (avoided.has(`${host}:${port}`)) return new net.Socket().destroy(silence())
    const servername = net.isIP(host) === 0 ? host : undefined
    const socket = ssl ? tls.connect({ host, port, servername, ...ssl }, onConnect) : net.connect({ host, port }, onConnect)
    sockets.add(socket)
    return socket.setKeepAlive(true, 60_000).on('close', () => sockets.delete(socket))
  }
  const client = create(new kafkajs.Kafka({ ...config, socketFactory }))
  // All three kinds of client have this event.
  const emitter = client as Producer
  emitter.on(emitter.events.REQUEST_TIMEOUT, ({ payload: { broker } }) => {
    if (!avoided.has(broker)) setTimeout(() => avoided.delete(broker), AVOID_MS).unref()
    avoided.add(broker)
    // The connection to a bootstrap address may lead to the same broker.
    for (const socket of sockets) socket.destroy(silence())
  })
  return client
}

/** With this code, kafkajs also repeats its search for a coordinator. */
function silence(): Error {
  return Object.assign(new Error('a request has timed out'), { code: 'ECONNREFUSED' })
}
