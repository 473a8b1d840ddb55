// A service that places orders. Each order begins a trace, which kafkajs carries on in the headers of its record.
//
//   node checkout.js COUNT
const { SeverityNumber, logs, trace } = require('@opentelemetry/api')
const { startService } = require('./telemetry.js')

const countries = ['de', 'fr', 'jp', 'us']

async function main(count) {
  const { producer, stop } = await startService('checkout')
  const [tracer, logger] = [trace.getTracer('shop'), logs.getLogger('shop')]
  for (let id = 0; id < count; id++) {
    const order = { id, country: countries[id % countries.length], cents: 500 + 37 * id }
    await tracer.startActiveSpan('place order', { attributes: { 'order.id': id, 'order.country': order.country } }, async span => {
      await producer.send({ topic: 'orders', messages: [{ key: String(id), value: JSON.stringify(order) }] })
      logger.emit({ severityNumber: SeverityNumber.INFO, severityText: 'INFO', body: 'order placed', attributes: { cents: order.cents } })
      span.end()
    })
  }
  await stop()
  console.log(`${count} orders placed`)
}

void main(Number(process.argv[2]))
