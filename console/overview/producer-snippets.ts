/** Programs that send one record, with the address and the security protocol of a listener. */
import type { Session } from '../../src/contract/cluster.ts'
import type { Snippet } from '../ui/code.tsx'

type Listener = Session['listeners'][number]

/** The name of a topic needs no escaping in any of these languages. */
export function producerSnippets(listeners: readonly Listener[], topic: string): Snippet[] {
  const { address, protocol } = listeners.find(listener => listener.protocol === 'PLAINTEXT') ??
    listeners[0] ?? { address: '127.0.0.1:9092', protocol: 'PLAINTEXT' }
  const hasSasl = protocol.startsWith('SASL')
  const quoted = JSON.stringify
  const security = [
    ...(protocol === 'PLAINTEXT' ? [] : [['security.protocol', protocol]]),
    ...(hasSasl ? [['sasl.mechanism', 'SCRAM-SHA-256']] : []),
  ]
  const login = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="USER" password="PASSWORD";'
  const python = [
    ['bootstrap.servers', address],
    ...security,
    ...(hasSasl
      ? [
          ['sasl.username', 'USER'],
          ['sasl.password', 'PASSWORD'],
        ]
      : []),
  ]
  const java = [['bootstrap.servers', address], ...security, ...(hasSasl ? [['sasl.jaas.config', login]] : [])]
  const javascript = [
    `brokers: [${quoted(address)}]`,
    ...(protocol.endsWith('SSL') ? ['ssl: true'] : []),
    ...(hasSasl ? ['sasl: { mechanism: "scram-sha-256", username: "USER", password: "PASSWORD" }'] : []),
  ]
  return [
    {
      name: 'kafkajs',
      code: `// npm install kafkajs && node first.mjs
import { Kafka } from "kafkajs"

const kafka = new Kafka({ ${javascript.join(', ')} })
const producer = kafka.producer()
await producer.connect()
await producer.send({
  topic: "${topic}",
  messages: [{ key: "en", value: JSON.stringify({ hello: "kafkajs" }) }],
})
await producer.disconnect()`,
    },
    {
      name: 'Python',
      code: `# pip install confluent-kafka && python first.py
import json
from confluent_kafka import Producer

producer = Producer({
${python.map(([name, value]) => `    ${quoted(name)}: ${quoted(value)},`).join('\n')}
})
producer.produce("${topic}", key="en", value=json.dumps({"hello": "Python"}))
producer.flush()`,
    },
    {
      name: 'Java',
      code: `// With org.apache.kafka:kafka-clients on the class path: java First.java
import java.util.Properties;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.StringSerializer;

public class First {
  public static void main(String[] args) throws Exception {
    var config = new Properties();
${java.map(([name, value]) => `    config.put(${quoted(name)}, ${quoted(value)});`).join('\n')}
    var text = new StringSerializer();
    try (var producer = new KafkaProducer<>(config, text, text)) {
      producer.send(new ProducerRecord<>("${topic}", "en", ${quoted('{"hello": "Java"}')})).get();
    }
  }
}`,
    },
  ]
}
