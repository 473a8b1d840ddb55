/**
 * The chart as helm renders it. Each file of values/ results in objects that fit together and in settings that the broker accepts. Each
 * file of wrong/ is refused with the message in its first line. Needs helm, which `test/helm/chart.sh` finds or builds; skipped if
 * BAYOU_TEST_HELM is not set.
 */
import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { describe, it } from 'node:test'
import { parse } from 'yaml'
import { listenersOf, settingsOf } from '../../src/config/listeners.ts'
import { loadConfig } from '../../src/config/load.ts'
import { configuredAcls } from '../../src/metadata/acl-store.ts'
import { root } from '../support/source-scan.ts'
import { Rendered, chart, folder, helm, noHelm, render, renderChart, run } from './rendered.ts'

const goodFiles = readdirSync(folder('values')).map(name => join(folder('values'), name))
const testLabels = { 'app.kubernetes.io/name': 'bayou-test', 'app.kubernetes.io/instance': 'demo' }

describe('the chart', { skip: noHelm, concurrency: 2 }, () => {
  for (const values of [null, ...goodFiles]) {
    const title = values === null ? 'its own values' : values.slice(folder('').length)

    it(`lints with ${title}`, async () => {
      await run(helm, ['lint', '--strict', chart, '--kube-version', '1.31', ...(values === null ? [] : ['--values', values])])
    })

    it(`fits together with ${title}`, async () => {
      const rendered = await render(values)
      fitsTogether(rendered)
    })
  }

  for (const name of readdirSync(folder('wrong'))) {
    it(`refuses ${name}`, async () => {
      const path = join(folder('wrong'), name)
      const [, expected] = /^# expect: (.+)/.exec(readFileSync(path, 'utf8')) ?? []
      assert.ok(expected !== undefined, 'the first line says what is expected')
      await assert.rejects(render(path), (error: Error & { stderr: string }) => {
        assert.match(error.stderr, new RegExp(expected, 's'))
        return true
      })
    })
  }

  it('keeps a directory on a volume of its own, and nothing on S3', async () => {
    const directory = await render(null)
    assert.equal(directory.config.store, '/var/lib/bayou/store')
    assert.deepEqual(
      directory.one('StatefulSet').spec.volumeClaimTemplates?.map(claim => claim.metadata.name),
      ['data'],
    )
    assert.deepEqual(Object.keys(directory.environmentOf(0)), ['NAMESPACE_OF_POD', 'BAYOU_FALLBACK_ADVERTISE', 'BAYOU_DECLARATIONS_FILE'])
    const existing = await render(join(folder('values'), 'directory.yaml'))
    assert.equal(existing.one('StatefulSet').spec.volumeClaimTemplates, undefined)
    assert.equal(existing.all('Service')[0]?.spec.ports[0]?.nodePort, 30_092)
    const s3 = await render(join(folder('values'), 'aws.yaml'))
    assert.equal(s3.one('StatefulSet').spec.volumeClaimTemplates, undefined)
    assert.deepEqual(
      s3.container.volumeMounts.map(mount => mount.name),
      ['settings', 'declarations', 'scratch'],
    )
  })

  it('confines alerts and dashboard to the series of the release, and leaves out alerts on request', async () => {
    const rendered = await render(folder('values/monitored.yaml'), 'prometheusRule.without={BayouDown}')
    const rules = JSON.stringify(rendered.one('PrometheusRule').spec)
    assert.ok(rules.includes('BayouAbsent') && !rules.includes('BayouDown'))
    const [dashboard] = Object.values(rendered.all('ConfigMap').find(({ metadata }) => 'grafana_dashboard' in metadata.labels)!.data)
    for (const text of [rules, dashboard!]) {
      const selectors = text.replaceAll('\\', '').match(/job=[^,}]*(, namespace=[^,}]*)?/g)
      assert.deepEqual(new Set(selectors), new Set(['job="demo-bayou-headless", namespace="events"']))
    }
  })

  it('requires a token for the console with the values of KUBERNETES.md', async t => {
    const [, values] = /```yaml\n# console.yaml\n(.*?)```/s.exec(readFileSync(join(root, 'docs', 'KUBERNETES.md'), 'utf8'))!
    const work = mkdtempSync(join(tmpdir(), 'bayou-values-'))
    t.after(() => rmSync(work, { recursive: true }))
    writeFileSync(join(work, 'console.yaml'), values!)
    const rendered = await render(join(work, 'console.yaml'), 'serviceMonitor.enabled=true')
    const token = 'a'.repeat(48)
    const { name } = rendered.container.env!.find(({ valueFrom }) => valueFrom?.secretKeyRef?.name === 'bayou-http')!
    const { config } = loadConfig({
      flags: { '--config': 'bayou.yaml' },
      environment: { ...rendered.environmentOf(0), [name]: token },
      readFile: () => rendered.settingsFile,
    })
    assert.deepEqual([config['http.auth'], config['http.token']], ['bearer', token])
    assert.match(JSON.stringify(rendered.one('ServiceMonitor').spec.endpoints), /"credentials":\{"key":"token","name":"bayou-http"\}/)
  })

  it('hands over store, endpoint, region and credentials', async () => {
    const rendered = await render(join(folder('values'), 'minio.yaml'))
    assert.equal(rendered.config.store, 's3://bayou/kafka')
    assert.deepEqual(rendered.one('Secret').stringData, { AWS_ACCESS_KEY_ID: 'bayou', AWS_SECRET_ACCESS_KEY: 'bayou-secret' })
    const values = new Map(rendered.container.env?.map(variable => [variable.name, variable.value]))
    assert.equal(values.get('AWS_ENDPOINT_URL'), 'http://minio.minio.svc:9000')
    assert.equal(values.get('AWS_REGION'), 'us-east-1')
    const { mountPath } = rendered.container.volumeMounts.find(({ name }) => name === 'store-keys')!
    assert.equal(values.get('AWS_SECRET_ACCESS_KEY_FILE'), `${mountPath}/AWS_SECRET_ACCESS_KEY`)
    assert.partialDeepStrictEqual(rendered.pod.spec.volumes, [
      { name: 'store-keys', secret: { secretName: rendered.one('Secret').metadata.name } },
    ])
    assert.deepEqual(
      rendered.kinds.filter(kind => kind === 'ServiceMonitor'),
      ['ServiceMonitor'],
    )
  })

  it('binds the pods to an identity of each cloud', async () => {
    const annotationsOf = (rendered: Rendered): unknown =>
      (rendered.one('ServiceAccount').metadata as { annotations?: unknown }).annotations
    const role = 'arn:aws:iam::111111111111:role/other'
    const aws = await render(folder('values/aws.yaml'), `store.identity.aws.roleArn=${role}`)
    assert.deepEqual(annotationsOf(aws), { 'eks.amazonaws.com/role-arn': role })
    const gcs = await render(folder('values/gcs.yaml'))
    assert.deepEqual(annotationsOf(gcs), { 'iam.gke.io/gcp-service-account': 'bayou@project.iam.gserviceaccount.com' })
    const azure = await render(folder('values/azure.yaml'))
    assert.deepEqual(annotationsOf(azure), { 'azure.workload.identity/client-id': '00000000-0000-0000-0000-000000000001', team: 'data' })
    assert.equal(azure.one('StatefulSet').spec.template.metadata.labels['azure.workload.identity/use'], 'true')
    assert.equal(azure.container.env?.find(({ name }) => name === 'AZURE_STORAGE_ACCOUNT_NAME')?.value, 'company')
  })

  it('writes settings as the broker reads them, numbers of any size included', async () => {
    const { config } = await render(join(folder('values'), 'minio.yaml'))
    assert.equal(config['table.flush.interval.ms'], 100)
    assert.equal(config['auto.create.topics.enable'], false)
    assert.equal(config['log.retention.ms'], Number.MAX_SAFE_INTEGER)
    const aws = (await render(join(folder('values'), 'aws.yaml'))).config
    assert.equal(aws['cache.bytes'], 1_073_741_824)
    assert.equal(aws['lane.linger.ms'], 200)
  })

  it('declares topics with their numbers and texts as they were written, and keeps fractions of settings', async () => {
    const declared = await render(folder('values/topics.yaml'))
    const orders = {
      'retention.ms': '604800000',
      'retention.bytes': '1000000000000',
      'max.compaction.lag.ms': '9223372036854775807',
      'min.cleanable.dirty.ratio': '0.1',
      'cleanup.policy': 'compact,delete',
      preallocate: 'false',
      'bayou.value.json.hints': 'price:decimal(10,2), ts:epoch-millis',
    }
    const rack = 'a; b partitions=9 "c" \\ <é> {{ .Values }} $(POD_NAME) #\n1e3'
    assert.deepEqual(declared.declarationsWith().topics, [
      { name: 'orders', partitions: 3, configs: orders, allowsDataLoss: false, line: 2 },
      { name: '007', partitions: null, configs: { 'bayou.rack': rack }, allowsDataLoss: false, line: 3 },
    ])
    assert.equal(declared.config['log.cleaner.min.cleanable.ratio'], 0.25)
    const set = await render(
      null,
      'topics[0].name=a',
      'topics[0].allowDataLoss=true',
      'topics[0].configs.retention\\.ms=9223372036854775807',
    )
    assert.deepEqual(set.declarationsWith().topics, [
      { name: 'a', partitions: null, configs: { 'retention.ms': '9223372036854775807' }, allowsDataLoss: true, line: 2 },
    ])
  })

  it('changes no pod for declarations', async () => {
    const [bare, full, overridden] = await Promise.all([
      render(null, 'authorization.enabled=true'),
      render(folder('values/declarations.yaml')),
      render(folder('values/declarations.yaml'), 'config.acls=GROUP:LITERAL:g ALLOW READ * User:a'),
    ])
    assert.deepEqual(full.pod, bare.pod)
    assert.deepEqual([bare.declarationsWith().listsAcls, overridden.declarationsWith().listsAcls], [true, undefined])
    assert.partialDeepStrictEqual(full.declarationsWith(), {
      topics: [{ name: 'orders' }],
      schemas: [{ schema: 'syntax = "proto3";\nmessage Order { int64 id = 1; }' }],
      derived: [{ sql: "SELECT id, '{{ x }} # y' AS z FROM orders WHERE id > 0", configs: { 'retention.ms': '2592000000' } }],
      views: [{ name: 'totals', everyMs: 60_000 }],
      quotas: [{ entity: { user: null }, limits: new Map(Object.entries({ producer_byte_rate: 10_485_760, consumer_byte_rate: null })) }],
      acls: [{ name: 'masked' }],
    })
    assert.deepEqual(configuredAcls(full.config), [], 'an ACL of the settings could not be revoked')
    assert.match(full.settingsFile, /^acls: .*masked/m, 'a pod that is not replaced yet restarts with its ACLs')
    assert.deepEqual([configuredAcls(overridden.config).length, overridden.declarationsWith().acls], [1, []])
  })

  it('takes no ACLs from pods that a rollout has yet to replace', async () => {
    const values = folder('values/declarations.yaml')
    const fileFor = ({ config }: Rendered, next: Rendered): string | undefined =>
      next.filesAt('/etc/bayou-declarations')[basename(config['declarations.file'])]
    const [secured, open, overridden] = await Promise.all([
      render(values),
      render(null),
      render(values, 'config.acls=GROUP:LITERAL:g ALLOW READ * User:a'),
    ])
    // A broker keeps the content of a file that has vanished.
    for (const next of [open, overridden]) assert.equal(fileFor(secured, next), undefined)
    assert.equal(fileFor(open, secured), '{}', 'a broker without an authorizer refuses ACLs')
    assert.equal(fileFor(open, open), '{}\n', 'a broker refuses an empty file')
  })

  it('advertises the name of its pod, or what it is told', async () => {
    const inside = (await render(null)).config
    assert.deepEqual(inside.advertise, { host: 'demo-bayou-0.demo-bayou-headless.events.svc.cluster.local', port: 9092 })
    const outside = (await render(join(folder('values'), 'aws.yaml'))).config
    assert.deepEqual(outside.advertise, { host: 'kafka.example.com', port: 9094 })
    assert.equal(outside.listen.port, 9094)
  })

  it('passes on the values for credentials of tables only if they are enabled', async () => {
    const role = 'arn:aws:iam::123456789012:role/readers'
    const values = [`roleArn=${role}`, 'stsEndpoint=https://sts.test'].map(one => `tableCredentials.${one}`)
    const rendered = await render(null, 'store.url=s3://lake,tableCredentials.enabled=true', ...values)
    const expected = { 'table.credentials.enable': true, 'table.credentials.role': role }
    assert.partialDeepStrictEqual(rendered.config, expected)
    assert.equal(rendered.environmentOf(0)['AWS_ENDPOINT_URL_STS'], 'https://sts.test')
    assert.doesNotMatch(JSON.stringify((await render(null, 'store.url=s3://lake', ...values)).pod), /TABLE_CREDENTIALS|_STS/)
  })

  it('takes the namespace of its addresses from the pod, so the manifests can be applied anywhere', async () => {
    const secured = 'store.url=s3://lake,listeners.kafka.protocol=SASL_PLAINTEXT,users.existingSecret=users'
    const external =
      'store.url=s3://lake,external.enabled=true,external.address=kafka.example.com:9092,external.loadBalancerSourceRanges={10.0.0.0/8}'
    for (const values of ['replicas=1', secured, external, 'minio.enabled=true']) {
      const rendered = await render(null, values, '--show-only=templates/statefulset.yaml', '--show-only=templates/configmap.yaml')
      assert.doesNotMatch(JSON.stringify(rendered.pod), /\.events\./, values)
      for (const { advertised } of listenersOf(rendered.configOf(0, 'shop')))
        assert.equal(advertised?.host, 'demo-bayou-0.demo-bayou-headless.shop.svc.cluster.local', values)
      if (values.startsWith('minio'))
        assert.equal(rendered.environmentOf(0, 'shop')['AWS_ENDPOINT_URL'], 'http://demo-bayou-minio.shop.svc.cluster.local:9000')
    }
  })

  it('keeps the precedence of its address among those of config and extraEnv', async () => {
    const pod = 'demo-bayou-0.demo-bayou-headless.events.svc.cluster.local'
    const sasl = { listeners: { kafka: { protocol: 'SASL_PLAINTEXT' } } }
    const ofKafka = { config: { 'kafka.variables.enable': true } }
    const cases: [values: object, variables: Record<string, string>, hosts: (string | undefined)[]][] = [
      [{}, { BAYOU_ADVERTISE: 'own:1' }, ['own']],
      [{}, { KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://own:1' }, [pod]],
      [ofKafka, { KAFKA_CFG_ADVERTISED_LISTENERS: 'PLAINTEXT://own:1' }, ['own']],
      [{ ...ofKafka, ...sasl }, { KAFKA_CFG_ADVERTISED_LISTENERS: 'SASL_PLAINTEXT://own:1' }, ['own']],
      [{}, { BAYOU_LISTENERS: 'PLAINTEXT://127.0.0.1:9094' }, [undefined]],
      [{ advertise: 'own:1' }, {}, ['own']],
      [
        { ...sasl, store: { url: 's3://lake' } },
        {
          BAYOU_LISTENERS: 'SASL_PLAINTEXT://0.0.0.0:9092,PLAINTEXT://0.0.0.0:9094',
          BAYOU_ADVERTISED_LISTENERS: '$(BAYOU_ADVERTISED_LISTENERS),PLAINTEXT://own:9094',
        },
        [pod, 'own'],
      ],
    ]
    for (const [values, variables, hosts] of cases) {
      const all = { ...values, extraEnv: Object.entries(variables).map(([name, value]) => ({ name, value })) }
      const { config } = await render(null, ...Object.entries(all).map(([name, value]) => `--set-json=${name}=${JSON.stringify(value)}`))
      assert.deepEqual(
        listenersOf(config).map(({ advertised }) => advertised?.host),
        hosts,
        JSON.stringify(all),
      )
    }
  })

  it('lets commands in a pod with a volume run without the settings file', async () => {
    for (const protocol of ['PLAINTEXT', 'SASL_PLAINTEXT']) {
      const environment = (await render(null, `listeners.kafka.protocol=${protocol}`)).environmentOf(0)
      assert.doesNotThrow(() => loadConfig({ flags: {}, environment }), protocol)
    }
  })

  it('advertises another endpoint to readers than the brokers use', async () => {
    const rendered = await render(null, 'store.url=s3://lake,store.endpoint=http://s3.test,store.advertisedEndpoint=http://127.0.0.1:9000')
    assert.equal(rendered.config['store.s3.advertised.endpoint'], 'http://127.0.0.1:9000')
    assert.equal(rendered.environmentOf(0)['AWS_ENDPOINT_URL'], 'http://s3.test')
  })

  it('can be a dependency with a condition', async t => {
    const work = mkdtempSync(join(tmpdir(), 'bayou-parent-'))
    t.after(() => rmSync(work, { recursive: true }))
    cpSync(chart, join(work, 'charts', 'bayou'), { recursive: true })
    const dependencies = [{ name: 'bayou', version: '*', condition: 'bayou.enabled' }]
    writeFileSync(join(work, 'Chart.yaml'), JSON.stringify({ apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies }))
    const included = await renderChart(work, null, 'bayou.enabled=true,bayou.minio.enabled=true,global.team=shop')
    assert.deepEqual(included.manifests, (await render(null, 'minio.enabled=true')).manifests)
    assert.deepEqual((await renderChart(work, null, 'bayou.enabled=false')).kinds, [])
  })

  it('has the settings of Compose in a trial, and opens the HTTP port only on request and beside an open Kafka port', async () => {
    const compose = parse(readFileSync(join(root, 'compose.yaml'), 'utf8')) as {
      services: { bayou: { environment: Record<string, string> } }
    }
    const expected = loadConfig({ flags: {}, environment: compose.services.bayou.environment }).config
    const { config } = await render(null, 'trial=true')
    for (const name of ['http.api', 'table.value.format', 'table.key.format'] as const) assert.equal(config[name], expected[name])
    const secured = [
      'listeners.kafka.protocol=SASL_PLAINTEXT',
      'config.listener\\.security\\.protocol\\.map=PLAINTEXT:SASL_PLAINTEXT',
      'extraEnv[0].name=KAFKA_LISTENER_SECURITY_PROTOCOL_MAP,extraEnv[0].value=PLAINTEXT:SASL_PLAINTEXT',
      'extraEnv[0].name=BAYOU_LISTENERS,extraEnv[0].valueFrom.configMapKeyRef.key=listeners',
    ]
    for (const values of ['minio.enabled=true', ...secured.map(one => `trial=true,${one}`)])
      assert.doesNotMatch(JSON.stringify((await render(null, values)).all('ConfigMap')), /http\.api/)
  })

  it('decides by the protocol of each listener whether a load balancer is open, and whether keys may be public', async () => {
    const external = 'store.url=s3://lake,external.enabled=true,external.address=kafka.example.com:9092'
    const map = (value: string): string => `--set-json=config=${JSON.stringify({ 'listener.security.protocol.map': value })}`
    const mutual = 'listeners.kafka.protocol=SSL,tls.existingSecret=certificate,tls.clientCertificates=true'
    await render(null, external, mutual)
    await render(null, external, map('PLAINTEXT:PLAINTEXT,EXTERNAL:SASL_PLAINTEXT'))
    const openOutside = ['listeners.kafka.protocol=SASL_PLAINTEXT', map('SASL_PLAINTEXT:SASL_PLAINTEXT,EXTERNAL:PLAINTEXT')]
    await assert.rejects(render(null, external, ...openOutside), /loadBalancerSourceRanges/)
    const clientAuth = (value: string): string =>
      `--set-json=config=${JSON.stringify({ 'listener.name': { 'external.ssl.client.auth': value } })}`
    await assert.rejects(render(null, external, mutual, clientAuth('none')), /loadBalancerSourceRanges/)
    const nested = (own: object): string => `--set-json=config=${JSON.stringify({ 'listener.name': { EXTERNAL: own } })}`
    const variable = (name: string, value: string): string => `--set-json=extraEnv=${JSON.stringify([{ name, value }])}`
    for (const open of [
      [nested({ max: { connections: 9 }, ssl: { cipher: { suites: '' }, client: { auth: 'none' } } })],
      [clientAuth('none'), variable('BAYOU_LISTENER_NAME', '{"external.max.connections":9}')],
      [clientAuth('required'), variable('BAYOU_LISTENER_NAME', '{"external.ssl.client.auth":"requested"}')],
    ])
      await assert.rejects(render(null, external, mutual, ...open), /loadBalancerSourceRanges/)
    await render(null, external, mutual, nested({ max: { connections: 9 } }), variable('BAYOU_SSL_CLIENT_AUTH', ''))
    // Without `listeners`, a broker ignores the map.
    await assert.rejects(render(null, 'service.type=LoadBalancer', map('PLAINTEXT:SASL_PLAINTEXT')), /loadBalancerSourceRanges/)
    await render(null, external, 'listeners.kafka.protocol=SSL,tls.existingSecret=certificate', clientAuth('required'))
    for (const secured of [mutual, 'authorization.enabled=true', map('PLAINTEXT:SASL_PLAINTEXT')]) {
      await assert.rejects(render(null, 'minio.enabled=true', secured), /store\.credentials/)
      const { manifests } = await render(null, 'minio.enabled=true,store.credentials.existingSecret=keys', secured)
      assert.doesNotMatch(JSON.stringify(manifests), /bayou-secret/)
    }
  })

  it('judges a load balancer by the listener that variables put on its port', async () => {
    const variables = (all: Record<string, string>): string =>
      `--set-json=extraEnv=${JSON.stringify(Object.entries(all).map(([name, value]) => ({ name, value })))}`
    const listener = (name: string): string => variables({ BAYOU_LISTENERS: `${name}://0.0.0.0:9092` })
    const sasl = 'listeners.kafka.protocol=SASL_PLAINTEXT'
    await render(null, 'service.type=LoadBalancer', listener('SASL_PLAINTEXT'))
    await assert.rejects(render(null, 'service.type=LoadBalancer', sasl, listener('PLAINTEXT')), /loadBalancerSourceRanges/)
    const external = 'store.url=s3://lake,external.enabled=true,external.address=kafka.example.com:9092'
    const map = (value: string, enable = 'true'): string =>
      variables({ BAYOU_KAFKA_VARIABLES_ENABLE: enable, KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: value })
    const [secured, open] = ['PLAINTEXT:PLAINTEXT,EXTERNAL:SASL_PLAINTEXT', 'SASL_PLAINTEXT:SASL_PLAINTEXT,EXTERNAL:PLAINTEXT']
    await render(null, external, map(secured))
    await assert.rejects(render(null, external, map(secured, 'false')), /loadBalancerSourceRanges/)
    await assert.rejects(render(null, external, sasl, map(open)), /loadBalancerSourceRanges/)
  })

  it('accepts a ServiceMonitor whose access it cannot judge', async () => {
    const variable = 'extraEnv[0].name=BAYOU_HTTP_METRICS_PUBLIC,extraEnv[0].valueFrom.configMapKeyRef.key=public'
    for (const values of [variable, 'serviceMonitor.addsCredentialsElsewhere=true'])
      assert.ok((await render(folder('wrong/scrape-without-password.yaml'), values)).kinds.includes('ServiceMonitor'))
  })

  it('pulls no image by its default name', async () => {
    const policies = [
      [],
      ['image.repository=registry.example.com/bayou'],
      ['image.pullPolicy=Always'],
      ['image.repository=localhost/bayou'],
    ].map(async settings => (await render(null, ...settings)).container.imagePullPolicy)
    assert.deepEqual(await Promise.all(policies), ['Never', 'IfNotPresent', 'Always', 'Never'])
  })

  it('uses what is there already', async () => {
    const rendered = await render(join(folder('values'), 'existing.yaml'))
    assert.deepEqual(rendered.all('Secret'), [])
    assert.deepEqual(rendered.all('ServiceAccount'), [])
    assert.equal(rendered.pod.spec.serviceAccountName, 'events')
    const secrets = rendered.container.env?.flatMap(variable => variable.valueFrom?.secretKeyRef?.name ?? [])
    assert.deepEqual(new Set(secrets), new Set(['bayou-s3']))
    assert.equal(rendered.pod.metadata.labels['team'], 'events')
    assert.equal(rendered.one('PodDisruptionBudget').spec.maxUnavailable, 1)
  })

  it('lets only those in that the network policy names', async () => {
    const rendered = await render(join(folder('values'), 'secured.yaml'))
    const { ingress, podSelector } = rendered.one('NetworkPolicy').spec
    assert.deepEqual(
      ingress.map(({ ports, from }) => [ports.map(({ port }) => port), from]),
      [
        [['kafka'], undefined],
        [['http'], [{ namespaceSelector: { matchLabels: { name: 'monitoring' } } }]],
        [['kafka', 'http'], [{ podSelector: { matchLabels: testLabels } }]],
      ],
    )
    for (const [name, value] of Object.entries(podSelector.matchLabels)) assert.equal(rendered.pod.metadata.labels[name], value)
    assert.deepEqual((await render(null)).all('NetworkPolicy'), [])
  })

  it('lets the Prometheus of its ServiceMonitor through the network policy', async () => {
    const sourcesOf = async (...values: string[]) => {
      const { ingress } = (await render(null, 'networkPolicy.enabled=true', ...values)).one('NetworkPolicy').spec
      return ingress.find(({ ports }) => ports.length === 1 && ports[0]!.port === 'http')?.from
    }
    const names = { key: 'app.kubernetes.io/name', operator: 'In', values: ['prometheus', 'prometheus-agent'] }
    assert.deepEqual(await sourcesOf('serviceMonitor.enabled=true'), [
      { namespaceSelector: {}, podSelector: { matchExpressions: [names] } },
    ])
    assert.equal(await sourcesOf(), undefined)
  })

  it("has the store's authority, further volumes and the ports of a mesh", async () => {
    const values = folder('values/platform.yaml')
    const rendered = await render(values)
    const items = [{ key: 'root.pem', path: 'ca.crt' }]
    assert.partialDeepStrictEqual(rendered.pod.spec.volumes, [
      { name: 'store-ca', secret: { secretName: 'company', items } },
      { name: 'jwks' },
    ])
    const { mountPath } = rendered.container.volumeMounts.find(({ name }) => name === 'store-ca')!
    assert.equal(rendered.environmentOf(0)['AWS_CA_BUNDLE'], `${mountPath}/ca.crt`)
    const azure = await render(folder('values/azure.yaml'), 'store.ca.existingConfigMap=company')
    assert.equal(azure.environmentOf(0)['NODE_EXTRA_CA_CERTS'], `${mountPath}/ca.crt`)
    assert.partialDeepStrictEqual(azure.pod.spec.volumes, [{ name: 'store-ca', configMap: { name: 'company' } }])
    for (const { ports } of rendered.one('NetworkPolicy').spec.ingress) assert.deepEqual(ports.at(-1), { port: 15_008 })
    assert.partialDeepStrictEqual(rendered.one('StatefulSet').spec, { minReadySeconds: 30 })
  })

  it('gives the MinIO for trials the keys and the volume of the user, and lets only brokers in', async () => {
    const values = ['store.credentials.existingSecret=keys', 'persistence.existingClaim=mine', 'networkPolicy.enabled=true', 'replicas=3']
    const rendered = await render(null, 'minio.enabled=true', ...values)
    const named = (kind: string, name: string) => rendered.all(kind).find(({ metadata }) => metadata.name === name)!.spec
    const [minio, brokers] = [named('StatefulSet', 'demo-bayou-minio'), named('StatefulSet', 'demo-bayou')]
    for (const { template } of [minio, brokers]) {
      const secrets = template.spec.containers[0].env!.flatMap(({ valueFrom }) => valueFrom?.secretKeyRef?.name ?? [])
      assert.deepEqual(new Set(secrets), new Set(['keys']))
    }
    assert.deepEqual([rendered.all('Secret'), minio.volumeClaimTemplates, brokers.volumeClaimTemplates], [[], undefined, undefined])
    assert.partialDeepStrictEqual(minio.template.spec.volumes, [{ name: 'data', persistentVolumeClaim: { claimName: 'mine' } }])
    assert.deepEqual(named('NetworkPolicy', 'demo-bayou-minio').ingress, [{ from: [{ podSelector: brokers.selector }] }])
    const { image, imagePullPolicy } = minio.template.spec.containers[0]
    assert.equal(imagePullPolicy, 'Never')
    const read = (path: string): string => readFileSync(join(root, path), 'utf8')
    for (const path of ['compose.minio.yaml', 'docs/MINIO.md']) assert.ok(read(path).includes(` ${image}\n`), path)
    const [source] = /github\.com\S+/.exec(read('scripts/minio-image/Dockerfile'))!
    assert.ok(read('scripts/minio.ts').includes(source), 'the image has the MinIO of the tests')
  })

  it('leaves the ids of all pods to OpenShift, except those that were chosen', async () => {
    const flags = ['--kube-version', '1.31', '--api-versions', 'security.openshift.io/v1', '--set', 'podSecurityContext.fsGroup=7']
    const rendered = new Rendered((await run(helm, ['template', chart, ...flags])).stdout)
    for (const { securityContext } of [rendered.pod.spec, rendered.one('Pod').spec]) {
      const { runAsUser, runAsGroup, fsGroup, runAsNonRoot } = securityContext
      assert.deepEqual([runAsUser, runAsGroup, fsGroup, runAsNonRoot], [undefined, undefined, 7, true])
    }
  })

  it('asks for health and metrics with TLS if the port has it, under names that the broker knows', async () => {
    const rendered = await render(join(folder('values'), 'secured.yaml'))
    assert.equal(rendered.container.livenessProbe?.httpGet.scheme, 'HTTPS')
    assert.equal(rendered.one('ServiceMonitor').spec.endpoints[0]?.scheme, 'https')
    assert.equal((await render(null)).container.livenessProbe?.httpGet.scheme, undefined)
    assert.equal(rendered.config['http.hosts'], '', 'an Ingress or the name of a pod reaches the port too')
  })

  it('mounts certificates and users, and sets up the listener for them', async () => {
    const { config, container } = await render(join(folder('values'), 'secured.yaml'))
    assert.deepEqual(listenersOf(config), [
      {
        name: 'SASL_SSL',
        protocol: 'SASL_SSL',
        address: { host: '0.0.0.0', port: 9093 },
        advertised: { host: 'kafka.example.com', port: 9093 },
      },
    ])
    const mounted = (path: string): boolean => container.volumeMounts.some(({ mountPath }) => path.startsWith(`${mountPath}/`))
    for (const path of [
      config['ssl.keystore.certificate.chain'],
      config['ssl.keystore.key'],
      config['sasl.users'],
      `${config['link.config.dir']}/a`,
    ]) {
      assert.ok(mounted(path), path)
    }
    assert.equal(config['super.users'], 'User:admin;User:ops')
  })

  it('asks cert-manager for a certificate with the names that clients use, and has ACLs from the start', async () => {
    const rendered = await render(join(folder('values'), 'cert-manager.yaml'))
    const secretName = 'demo-bayou-tls'
    const dnsNames = ['demo-bayou.events.svc.cluster.local', listenersOf(rendered.config)[0]!.advertised!.host]
    assert.partialDeepStrictEqual(rendered.one('Certificate').spec, { secretName, dnsNames, issuerRef: { name: 'platform' } })
    assert.partialDeepStrictEqual(rendered.pod.spec.volumes, [{ name: 'tls', secret: { secretName } }])
    assert.deepEqual(
      rendered.declarationsWith().acls.map(({ principal }) => principal),
      ['User:CN=shop,O=Acme Inc', 'User:*'],
    )
  })

  it('gives each broker its id, its zone, and addresses that lead to its pod', async () => {
    const rendered = await render(join(folder('values'), 'cluster.yaml'))
    assert.equal(rendered.one('StatefulSet').spec.replicas, 3)
    for (const id of [0, 1, 2]) {
      const config = rendered.configOf(id)
      assert.deepEqual([config['node.id'], config['broker.rack']], [id, `zone-${id}`])
      const service = rendered.all('Service').find(({ spec }) => spec.selector['statefulset.kubernetes.io/pod-name'] === `demo-bayou-${id}`)
      assert.equal(service?.spec.ports[0]?.nodePort, 31_090 + id)
      assert.deepEqual(
        listenersOf(config).map(({ advertised }) => advertised),
        [
          { host: `demo-bayou-${id}.demo-bayou-headless.events.svc.cluster.local`, port: 9092 },
          { host: `10.0.0.${id}`, port: 31_090 + id },
        ],
      )
    }
    assert.equal(rendered.one('PodDisruptionBudget').spec.maxUnavailable, 1)
    assert.partialDeepStrictEqual(rendered.pod.spec, { topologySpreadConstraints: [{ topologyKey: 'topology.kubernetes.io/zone' }] })
    const { ingress, podSelector } = rendered.one('NetworkPolicy').spec
    assert.deepEqual(ingress[0]?.from?.at(-1), { podSelector }, 'brokers reach each other')
  })

  it('has the name of each load balancer in its Service, its broker and the certificate', async () => {
    const rendered = await render(join(folder('values'), 'load-balancers.yaml'))
    const host = 'kafka-1.example.com'
    assert.partialDeepStrictEqual(listenersOf(rendered.configOf(1))[1], { protocol: 'SASL_SSL', advertised: { host, port: 9094 } })
    const service = rendered.all('Service').find(({ metadata }) => metadata.name === 'demo-bayou-1')
    assert.deepEqual(Object.values(service?.metadata.annotations ?? {}), [host])
    assert.partialDeepStrictEqual(rendered.one('Certificate').spec, { dnsNames: ['*.demo-bayou-headless.events.svc.cluster.local', host] })
  })

  it("prefers the client's zone where Kubernetes can", async () => {
    const preferred = async (version: string, ...flags: string[]) => {
      const { stdout } = await run(helm, ['template', chart, '--kube-version', version, ...flags])
      return new Rendered(stdout).all('Service').flatMap(({ spec }) => spec.trafficDistribution ?? [])
    }
    const outside = ['--values', join(folder('values'), 'one-address.yaml'), '--set', 'external.externalTrafficPolicy=Cluster']
    assert.deepEqual(await preferred('1.31', ...outside), ['PreferClose', 'PreferClose'])
    assert.deepEqual(await preferred('1.35'), ['PreferSameZone'])
    assert.deepEqual(await preferred('1.30'), [])
    assert.deepEqual(await preferred('1.31', '--set', 'zones.trafficDistribution='), [])
  })

  it('has one Service for clients outside, of which only the external listener tells them', async () => {
    const values = join(folder('values'), 'one-address.yaml')
    const rendered = await render(values)
    const external = ({ manifests }: Rendered) => manifests.filter(one => one.metadata.labels['app.kubernetes.io/component'] === 'external')
    assert.deepEqual(
      external(rendered).map(({ spec }) => spec),
      [
        {
          type: 'LoadBalancer',
          externalTrafficPolicy: 'Local',
          loadBalancerSourceRanges: ['10.0.0.0/8'],
          selector: rendered.one('StatefulSet').spec.selector.matchLabels,
          ports: [{ name: 'external', port: 9092, targetPort: 'external' }],
        },
      ],
    )
    const config = rendered.configOf(2)
    assert.deepEqual(
      listenersOf(config).map(listener => settingsOf(listener, config)['one.address']),
      [null, { host: 'kafka.example.com', port: 9092 }],
    )
    assert.partialDeepStrictEqual(rendered.one('Certificate').spec, { dnsNames: ['kafka.example.com'] })

    const onNodes = await render(values, 'replicas=12', 'external.type=NodePort', 'external.address=10.0.0.7:30090')
    assert.equal(external(onNodes)[0]?.spec.ports[0]?.nodePort, 30_090)
    assert.partialDeepStrictEqual(onNodes.one('Certificate').spec, { ipAddresses: ['10.0.0.7'] })
  })

  it('restarts no broker when their number changes', async () => {
    const [one, five] = await Promise.all([1, 5].map(count => render(join(folder('values'), 'cluster.yaml'), `replicas=${count}`)))
    assert.deepEqual(one!.pod, five!.pod)
    assert.equal(five!.all('Service').length - one!.all('Service').length, 4)
  })

  it('leaves the number of brokers to the autoscaler, and has addresses for the most', async () => {
    const rendered = await render(folder('values/autoscaled.yaml'))
    const { metadata, spec } = rendered.one('StatefulSet')
    assert.equal(spec.replicas, undefined)
    assert.equal((await render(folder('values/autoscaled.yaml'), 'autoscaling.keepReplicas=true')).one('StatefulSet').spec.replicas, 2)
    assert.partialDeepStrictEqual(rendered.one('HorizontalPodAutoscaler').spec, {
      scaleTargetRef: { kind: 'StatefulSet', name: metadata.name },
      minReplicas: 2,
      maxReplicas: 6,
      metrics: [{ pods: { metric: { name: 'bayou_main_thread_busy' }, target: { averageValue: '600m' } } }],
    })
    assert.ok(rendered.all('Service').some(service => service.metadata.name === `${metadata.name}-5`))
  })

  it('restarts the broker when its settings change', async () => {
    const sums = await Promise.all(
      [null, ...goodFiles].map(async values => (await render(values)).pod.metadata.annotations['checksum/settings']),
    )
    assert.equal(new Set(sums).size, sums.length)
  })
})

/** What every rendering must keep. */
function fitsTogether(rendered: Rendered): void {
  const set = rendered.one('StatefulSet')
  const { pod, container } = rendered

  // Selectors find the pod.
  const selects = (selector: Readonly<Record<string, unknown>>): void => {
    assert.ok(Object.keys(selector).length > 0)
    for (const [label, value] of Object.entries(selector)) assert.equal(pod.metadata.labels[label], value, label)
  }
  selects(set.spec.selector.matchLabels ?? {})
  for (const service of rendered.all('Service')) {
    const { 'statefulset.kubernetes.io/pod-name': _, ...selector } = service.spec.selector
    selects(selector)
    const oneAddress = service.metadata.name.endsWith('-external') ? rendered.config['one.address'] : null
    for (const port of service.spec.ports)
      assert.ok(container.ports.some(one => one.name === port.targetPort && (oneAddress?.port ?? one.containerPort) === port.port))
  }
  assert.notEqual(rendered.one('Pod').metadata.labels['app.kubernetes.io/name'], pod.metadata.labels['app.kubernetes.io/name'])
  for (const budget of rendered.all('PodDisruptionBudget')) {
    selects(budget.spec.selector.matchLabels ?? {})
    assert.notEqual(budget.spec.minAvailable === undefined, budget.spec.maxUnavailable === undefined)
  }
  const headless = rendered.all('Service').find(service => service.metadata.name === set.spec.serviceName)
  assert.equal(headless?.spec.clusterIP, 'None')
  for (const monitor of rendered.all('ServiceMonitor')) {
    const wanted = Object.entries(monitor.spec.selector.matchLabels ?? {})
    const found = rendered.all('Service').filter(service => wanted.every(([label, value]) => service.metadata.labels[label] === value))
    assert.deepEqual(
      found.map(service => service.metadata.name),
      [headless.metadata.name],
    )
    for (const endpoint of monitor.spec.endpoints) assert.ok(headless.spec.ports.some(port => port.name === endpoint.port))
  }

  // Probes ask the paths that the broker has, on its HTTP port.
  const port = { port: 'http', ...(rendered.config['http.tls'] ? { scheme: 'HTTPS' } : {}) }
  assert.deepEqual(container['startupProbe']?.httpGet, { path: '/health/live', ...port })
  assert.deepEqual(container['livenessProbe']?.httpGet, { path: '/health/live', ...port })
  assert.deepEqual(container['readinessProbe']?.httpGet, { path: '/health/ready', ...port })

  // Everything that is mounted or named is there.
  const volumes = [...pod.spec.volumes, ...(set.spec.volumeClaimTemplates ?? []).map(claim => claim.metadata)].map(volume => volume.name)
  assert.deepEqual(container.volumeMounts.map(mount => mount.name).sort(), volumes.sort())
  assert.deepEqual(
    pod.spec.volumes.flatMap(volume => volume.configMap?.name ?? []),
    rendered.all('ConfigMap').flatMap(({ metadata, data }) => ('bayou.yaml' in data || 'declarations.yaml' in data ? metadata.name : [])),
  )
  for (const secret of rendered.all('Secret'))
    assert.ok(container.env?.some(one => one.valueFrom?.secretKeyRef?.name === secret.metadata.name))
  for (const account of rendered.all('ServiceAccount')) assert.equal(pod.spec.serviceAccountName, account.metadata.name)
  assert.match(container.image, /^bayou(:|@sha256:)/)
  for (const { metadata } of [set, ...rendered.all('Service')]) assert.ok(metadata.name.length <= 63)

  // It runs as nobody, cannot write to its image, and runs what the image has.
  assert.equal(pod.spec.securityContext['runAsNonRoot'], true)
  assert.equal(container.securityContext['readOnlyRootFilesystem'], true)
  assert.equal(container.securityContext['allowPrivilegeEscalation'], false)
  const dockerfile = readFileSync(join(root, 'Dockerfile'), 'utf8')
  const [, entry] = /^ENTRYPOINT (\[.*\])$/m.exec(dockerfile) ?? []
  assert.deepEqual((parse(entry ?? '[]') as string[]).slice(0, container.command.length), container.command)
  assert.ok(dockerfile.includes(`USER ${String(pod.spec.securityContext['runAsUser'])}:`))

  // The broker accepts its settings, listens where the container says, and has the time that it needs to stop.
  const { config } = rendered
  assert.doesNotThrow(() => rendered.declarationsWith(config))
  assert.deepEqual(container.args, ['serve', '--config', '/etc/bayou/bayou.yaml'])
  assert.deepEqual(
    container.ports.map(port => port.containerPort),
    [...listenersOf(config).map(({ address }) => address.port), config.http?.port],
  )
  const hook = container.lifecycle?.preStop.exec.command.join(' ')
  const drainMs = hook === undefined ? 0 : Number(/--shutdown-timeout-ms=(\d+)/.exec(hook)?.[1] ?? config['shutdown.timeout.ms'])
  assert.ok(pod.spec.terminationGracePeriodSeconds * 1000 > drainMs + config['shutdown.timeout.ms'])
}
