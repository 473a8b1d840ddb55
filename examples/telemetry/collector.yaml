# For the OpenTelemetry collector, in a distribution that has the Kafka exporter: otelcol-contrib --config collector.yaml
receivers:
  otlp:
    protocols:
      grpc: { endpoint: 127.0.0.1:4317 }
      http: { endpoint: 127.0.0.1:4318 }

exporters:
  kafka:
    brokers: [127.0.0.1:9092]
    # The default encoding is Protobuf without a schema id, which gets no columns.
    traces: { topic: otlp_spans, encoding: otlp_json }
    logs: { topic: otlp_logs, encoding: otlp_json }
    producer: { compression: zstd }

service:
  pipelines:
    traces: { receivers: [otlp], exporters: [kafka] }
    logs: { receivers: [otlp], exporters: [kafka] }
