# For the OpenTelemetry collector, in a distribution that has the Kafka exporter: otelcol-contrib --config collector.yaml
receivers:
  otlp:
    protocols:
      grpc: { endpoint: 127.0.0.1:4317 }
      http: { endpoint: 127.0.0.1:4318 }

exporters:
  kafka:
    brokers: [127.0.0.1:9092]
    # The topics and the encoding are the defaults. otlp_json works too.
    traces: { topic: otlp_spans, encoding: otlp_proto }
    logs: { topic: otlp_logs, encoding: otlp_proto }
    producer: { compression: zstd }

service:
  pipelines:
    traces: { receivers: [otlp], exporters: [kafka] }
    logs: { receivers: [otlp], exporters: [kafka] }
