import { walkKubernetes } from '../kubernetes.ts'
import { consume, produce } from './walk.ts'
import type { Walks } from './walk.ts'

export const walks: Walks = {
  async 'docs/DECLARATIONS.md'(reader) {
    await reader.sh('bayou serve')
    reader.save('shop.yaml', '# shop.yaml')
    await reader.block('--dry-run')
    await reader.sh('bayou apply -f shop.yaml\nbayou apply -f shop.yaml', { prints: /^4 applied, 0 unchanged\.\n0 applied, 4 unchanged/m })
  },

  async 'docs/SECURITY.md'(reader) {
    // With these, `users add` would ask a broker.
    delete reader.env['BAYOU_BROKER']
    delete reader.env['BAYOU_URL']
    await reader.block('openssl req', { prints: / 1 brokers:/ })

    reader.save('tls.yaml', 'listener.security.protocol.map', 'ssl.client.auth')
    await reader.sh('cp tls.crt ca.crt\nbayou serve --config tls.yaml --store tls-data')
    const withCertificate =
      '-X security.protocol=SSL -X ssl.ca.location=ca.crt -X ssl.certificate.location=tls.crt -X ssl.key.location=tls.key'
    await reader.sh(`kcat -b 127.0.0.1:9092 -L\nkcat -b 127.0.0.1:9093 -L ${withCertificate}`, { prints: / 1 brokers:[^]* 1 brokers:/ })

    await reader.sh(`openssl pkcs12 -export -in tls.crt -inkey tls.key -passout pass:secret1 -out made.p12
      keytool -importkeystore -srckeystore made.p12 -srcstorepass secret1 -destkeystore kafka.jks -deststoretype JKS -deststorepass secret1`)
    // Both programs ask for passwords, and read ahead in blocks.
    await reader.block('keytool', { input: 'secret1\n'.repeat(10_000) })

    reader.save('secured.yaml', 'sasl.enabled.mechanisms', 'super.users', 'http.auth')
    reader.save('admin.properties', 'sasl.jaas.config')
    await reader.sh('bayou serve --config secured.yaml --ssl-keystore-location kafka.pem --store s3://bucket/prefix')
    await reader.block('--entity-name alice', { input: 'admin-secret\n' })
    await reader.block('kafka-acls.sh')
    await reader.block('producer_byte_rate')
    await reader.block('connection_creation_rate')
    const get = (path: string): string => `curl -sS --cacert tls.crt https://127.0.0.1:9644${path}`
    await reader.sh(`${get('/api/v1/quotas')} -u admin:admin-secret`, { prints: /^(?=.*producer_byte_rate)(?=.*connection_creation_rate)/ })
    await reader.sh(`${get('/api/v1/acls')} -u admin:admin-secret`, { prints: /User:alice/ })
    await reader.sh(`${get('/api/v1/topics')} -u alice:secret --fail\n${get('/metrics')} --fail`)
    await reader.sh(`${get('/api/v1/topics')} -i`, { prints: /^HTTP\/1.1 401/ })
  },

  async 'docs/KUBERNETES.md'(reader) {
    await walkKubernetes(reader)
  },

  async 'docs/CLUSTERS.md'(reader) {
    await reader.inline('bayou serve --processes 3')
    await reader.sh('bayou cluster', { soon: /(?:^\d +127\.0\.0\.1:.* ready [^]*){3}/m })

    const [first, second] = reader.text('--node-id 2').split('\n')
    await reader.sh(first!)
    await reader.sh(second!, { joins: true })
    await reader.block('bayou cluster', { soon: /^1 .* {2}ready .*\n2 .* {2}ready /m })

    // Only a broker that leads a shard shows them.
    const hasShards = (count: number): Promise<string> =>
      reader.sh('curl -sS http://127.0.0.1:9644/v1/topics/clicks http://127.0.0.1:9645/v1/topics/clicks', {
        soon: new RegExp(`"shards":\\[(?:\\{"firstPartition"[^}]*\\},?){${count}}\\]`),
      })
    await reader.block('topics create clicks')
    await hasShards(3)
    await reader.inline('kafka-configs.sh')
    await hasShards(2)

    await reader.block('--one-address')
    await reader.sh('kcat -b 127.0.0.1:9092 -L', { prints: /broker 1000 / })
  },

  async 'docs/STORES.md'(reader) {
    await reader.block('--contract', { prints: /passes all 16 compatibility checks/ })
    const log = await reader.block('bayou serve')
    await reader.sh(`${produce('orders', 'first-order')}\nkill -9 ${/"pid":(\d+)/.exec(log)![1]}`)
    await reader.sh(`bayou serve --store s3://bucket/prefix --profile balanced\n${produce('orders', 'second-order')}`)
    await reader.sh(consume('orders', 2), { prints: /first-order[^]*second-order/ })
    await reader.block('bayou cost', { prints: /^total +\d[^]*a budget of \$140/m })
    await reader.sh('bayou cost --metrics http://127.0.0.1:9644/metrics --seconds 1 --store s3://bucket/prefix', {
      prints: /of requests and \d+ objects/,
    })
  },

  async 'docs/PRODUCTION.md'(reader) {
    await reader.block('bayou serve')
    await reader.sh('curl -sS --fail http://127.0.0.1:9644/health/ready', { soon: /ready/ })
    await reader.block('--in 200MB/s', { prints: /It needs 8 brokers[^]*^total +74318\.86 /m })
  },

  async 'docs/UPGRADING.md'(reader) {
    await reader.sh('bayou serve --store s3://bucket/prefix')
    await reader.block('bayou cluster\n', { soon: / {2}ready / })
    await reader.block('bayou cluster upgrade')
  },

  async 'docs/MONITORING.md'(reader) {
    await reader.sh('bayou serve')
    reader.save('prometheus.yaml', '# prometheus.yaml')
    const stopPrometheus = reader.beside(reader.text('--config.file'))
    await reader.block('api/v1/query', { soon: /"__name__":"bayou_ready".*"1"\]/ })
    await stopPrometheus()
    await reader.block('broker-loggers', { prints: /Completed updating config/ })
  },
}
