// Sets up OpenTelemetry for a service. Load it before kafkajs, which it instruments.
//
// Spans and logs go straight to the topics of the collector's Kafka exporter, each in one of its encodings: otlp_proto and otlp_json.
// With OTEL_EXPORTER_OTLP_ENDPOINT, they go to that collector instead.
const { context } = require('@opentelemetry/api')
const { ExportResultCode, suppressTracing } = require('@opentelemetry/core')
const { KafkaJsInstrumentation } = require('@opentelemetry/instrumentation-kafkajs')
const { JsonLogsSerializer, ProtobufTraceSerializer } = require('@opentelemetry/otlp-transformer')
const { BatchLogRecordProcessor } = require('@opentelemetry/sdk-logs')
const { NodeSDK } = require('@opentelemetry/sdk-node')
const { BatchSpanProcessor } = require('@opentelemetry/sdk-trace')

/** Returns a kafkajs client, a connected producer, and a function that sends the remaining telemetry and disconnects. */
exports.startService = async function (serviceName) {
  const exporterTo = (topic, serializer) => ({
    export(items, done) {
      const messages = [{ value: Buffer.from(serializer.serializeRequest(items)) }]
      // Otherwise each export would cause another span.
      context
        .with(suppressTracing(context.active()), () => producer.send({ topic, messages }))
        .then(
          () => done({ code: ExportResultCode.SUCCESS }),
          error => done({ code: ExportResultCode.FAILED, error }),
        )
    },
    async forceFlush() {},
    async shutdown() {},
  })
  const sdk = new NodeSDK({
    serviceName,
    instrumentations: [new KafkaJsInstrumentation()],
    metricReaders: [],
    ...(process.env.OTEL_EXPORTER_OTLP_ENDPOINT === undefined && {
      spanProcessors: [new BatchSpanProcessor({ exporter: exporterTo('otlp_spans', ProtobufTraceSerializer) })],
      logRecordProcessors: [new BatchLogRecordProcessor({ exporter: exporterTo('otlp_logs', JsonLogsSerializer) })],
    }),
  })
  sdk.start()

  const { Kafka, Partitioners, logLevel } = require('kafkajs')
  const kafka = new Kafka({ clientId: serviceName, brokers: [process.env.BROKER ?? '127.0.0.1:9092'], logLevel: logLevel.WARN })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  const stop = async () => {
    await sdk.shutdown()
    await producer.disconnect()
  }
  return { kafka, producer, stop }
}
