// A service that charges the orders. Its payment provider is simulated: it declines a few cards, and often times out for one country.
//
//   node billing.js COUNT      ends after COUNT orders
const { setTimeout: sleep } = require('node:timers/promises')
const { SeverityNumber, SpanStatusCode, logs, trace } = require('@opentelemetry/api')
const { startService } = require('./telemetry.js')

async function charge({ id, country }) {
  const timesOut = country === 'jp' && id % 5 === 0
  await sleep(timesOut ? 100 : 2)
  if (timesOut) throw new Error('gateway timeout')
  if (id % 100 === 1) throw new Error('card declined')
}

async function main(count) {
  const { kafka, stop } = await startService('billing')
  const [tracer, logger] = [trace.getTracer('shop'), logs.getLogger('shop')]
  const bill = order =>
    tracer.startActiveSpan('charge card', async span => {
      try {
        await charge(order)
      } catch (error) {
        span.setStatus({ code: SpanStatusCode.ERROR, message: error.message })
        logger.emit({ severityNumber: SeverityNumber.ERROR, severityText: 'ERROR', body: error.message })
      }
      span.end()
    })

  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 200 })
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  let handled = 0
  const done = Promise.withResolvers()
  await consumer.run({
    async eachMessage({ message }) {
      await bill(JSON.parse(message.value))
      if (++handled === count) done.resolve()
    },
  })
  await done.promise
  await consumer.disconnect()
  await stop()
  console.log(`${handled} orders handled`)
}

void main(Number(process.argv[2]))
