/** The real librdkafka goes on with its transactions after it has lost all connections (ADR 6). */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { Proxy } from '../clients/support/proxy.ts'
import { removeStore, startTestBroker } from '../support/broker.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'

/** One transaction for each line of its input. */
const program = `
import os, sys
sys.excepthook = lambda *error: (sys.__excepthook__(*error), os._exit(1))
from confluent_kafka import Consumer, Producer, TopicPartition
group = Consumer({"bootstrap.servers": sys.argv[1], "group.id": "g", "log_level": 0}).consumer_group_metadata()
producer = Producer({"bootstrap.servers": sys.argv[1], "transactional.id": "copier", "log_level": 0})
producer.init_transactions()
for offset, _ in enumerate(sys.stdin):
    producer.begin_transaction()
    producer.produce("t", b"v")
    producer.flush()
    producer.send_offsets_to_transaction([TopicPartition("t", 0, offset)], group, 40)
    producer.commit_transaction()
    print("committed", flush=True)
`

test('librdkafka sends the offsets of a transaction after it has bootstrapped again', { skip: noDeltaReaders }, async t => {
  const proxy = await Proxy.start()
  const broker = await startTestBroker({ args: ['--advertise', proxy.address] })
  proxy.forwardTo(broker.address)
  const client = spawn(process.env['BAYOU_PYTHON']!, ['-c', program, proxy.address], { stdio: ['pipe', 'pipe', 'inherit'] })
  t.after(async () => {
    client.kill('SIGKILL')
    await proxy.close()
    await broker.stop()
    await removeStore(broker.store)
  })
  const lines = createInterface({ input: client.stdout })[Symbol.asyncIterator]()
  for (let round = 0; round < 3; round++) {
    client.stdin.write('\n')
    assert.equal((await lines.next()).value, 'committed')
    proxy.reset()
  }
})
