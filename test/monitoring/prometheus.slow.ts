/** The chart's alerts and dashboard in a real Prometheus, which scrapes real brokers with the labels of the chart's ServiceMonitor. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { parse, stringify } from 'yaml'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { findMinio, startMinio } from '../../scripts/minio.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import { memberOptions } from '../../src/wiring/open-member.ts'
import { batchOf, fetchOne, produceOk } from '../api/support.ts'
import { chart, folder, noHelm, render, run } from '../helm/rendered.ts'
import { eventually, startTestBroker } from '../support/broker.ts'
import { freePorts, startDaemon, whileRunning } from '../support/daemon.ts'
import { RawClient } from '../support/raw-client.ts'
import { unless } from '../support/tools.ts'

interface RuleFile {
  readonly groups: readonly { readonly rules: readonly { readonly alert: string; readonly expr: string }[] }[]
}
interface Dashboard {
  readonly panels: readonly { readonly title: string; readonly targets?: readonly { readonly expr: string }[] }[]
}
interface Sample {
  readonly metric: Readonly<Record<string, string>>
  readonly value: readonly [number, string]
}

const noPrometheus = unless(spawnSync('promtool', ['--version']).status === 0, 'Prometheus is not installed')
const skip = noPrometheus || noHelm || unless(findMinio() !== null, 'MinIO is not built: npm run minio -- --build-only')
const work = mkdtempSync(join(tmpdir(), 'bayou-prometheus-'))
after(() => rmSync(work, { recursive: true }))

function written(name: string, content: unknown): string {
  writeFileSync(join(work, name), stringify(content))
  return join(work, name)
}

test('each alert fires for its fault, and not for a moment of it or for a healthy broker', { skip: noPrometheus }, async () => {
  const file = join(chart, 'files', 'alerts.yaml')
  const healthy: Record<string, string> = {
    up: '1x40',
    bayou_ready: '1x40',
    bayou_certificate_expiry_timestamp_seconds: '2000000x40',
    bayou_store_silent_seconds: '0x40',
    bayou_cluster_coordinator: '1x40',
    bayou_cluster_coordinator_slots: '64x40',
    bayou_quarantined_batches_total: '0x40',
    bayou_lane_retries_total: '0+1x40',
    bayou_lane_buffer_bytes: '50x40',
    bayou_lane_buffer_limit_bytes: '100x40',
    bayou_flush_lag_seconds: '60x40',
    bayou_table_maintenance_lag_seconds: '30x40',
    bayou_current_table_lag_seconds: '5x40',
    bayou_current_flawed_topics: '1x3 0x37',
    bayou_derived_halted_topics: '1x3 0x37',
    bayou_views_failing: '1x3 0x37',
    bayou_table_flawed_topics: '1x3 0x37',
    bayou_cluster_request_failures_total: '3x40',
    bayou_group_lag_records: '900000-1000x40',
    nodejs_eventloop_lag_mean_seconds: '0.011x36 0.5 0.011x2',
    nodejs_eventloop_lag_max_seconds: '0.1x36 9 0.1x2',
    bayou_backup_age_seconds: '3000+60x40',
    bayou_backup_interval_seconds: '3600x40',
    bayou_link_problems: '1x3 0x37',
    bayou_link_stopped_topics: '0x40',
    bayou_link_paused_topics: '1x10 0x30',
    bayou_link_lag_offsets: '900000-1000x40',
    bayou_link_left_behind_offsets: '0x40',
  }
  const faults: Record<string, Record<string, string>> = {
    BayouDown: { up: '0x40' },
    BayouAbsent: { up: '_x40' },
    BayouStoreUnreachable: { bayou_store_silent_seconds: '6+60x40' },
    BayouStoreUnsafe: { 'bayou_store_findings{code="store.expiry",severity="error"}': '1x40' },
    BayouStoreMisconfigured: { 'bayou_store_findings{code="store.clock",severity="warning"}': '1x40' },
    BayouCertificateExpires: { bayou_certificate_expiry_timestamp_seconds: '1000000x40' },
    BayouNotReady: { bayou_ready: '0x40' },
    BayouNetworkCut: { bayou_cluster_cut_peers: '1x40' },
    BayouStateUnreadable: { bayou_unserved: '1x40' },
    BayouNoCoordinator: { bayou_cluster_coordinator_slots: '0x40' },
    BayouQuarantine: { bayou_quarantined_batches_total: '0x5 1x35' },
    BayouStoreTrouble: { bayou_lane_retries_total: '0+10x40' },
    BayouProducersWait: { bayou_lane_buffer_bytes: '90x40' },
    BayouTablesLag: { bayou_flush_lag_seconds: '0+60x40' },
    BayouMaintenanceLags: { bayou_table_maintenance_lag_seconds: '0+60x40' },
    BayouCurrentTableLags: { bayou_current_table_lag_seconds: '0+60x40' },
    BayouCurrentStateFlawed: { bayou_current_flawed_topics: '1x40' },
    BayouDerivedTopicHalted: { bayou_derived_halted_topics: '1x40' },
    BayouViewFailing: { bayou_views_failing: '1x40' },
    BayouColumnsFlawed: { bayou_table_flawed_topics: '1x40' },
    BayouTopicNotAsDeclared: { 'bayou_duties{kind="declared-file",state="failing"}': '1x40' },
    BayouBrokersApart: { bayou_cluster_request_failures_total: '0+2x40' },
    BayouGroupHasNoMember: { 'bayou_group_lag_cause{cause="no-member"}': '1x40' },
    BayouGroupStuck: { 'bayou_group_lag_cause{cause="stuck-partition"}': '1x40' },
    BayouGroupWaitsForTransaction: { 'bayou_group_lag_cause{cause="open-transaction"}': '1x40' },
    BayouGroupWaitsForCommits: { 'bayou_group_lag_cause{cause="waiting-for-commits"}': '1x40' },
    BayouGroupNearRetention: { bayou_group_lag_retention_ratio: '0.9x40' },
    BayouGroupFallsBehind: { bayou_group_lag_records: '0+1000x40' },
    BayouLoopBlocked: { nodejs_eventloop_lag_mean_seconds: '0.02x40' },
    BayouBackupOld: { bayou_backup_age_seconds: '7200+60x40' },
    BayouLinkFails: { bayou_link_problems: '1x40' },
    BayouMirrorPaused: { bayou_link_paused_topics: '1x40' },
    BayouMirrorStopped: { bayou_link_stopped_topics: '1x40' },
    BayouMirrorFallsBehind: { bayou_link_lag_offsets: '0+1000x40' },
    BayouRecordsLeftBehind: { bayou_link_left_behind_offsets: '5x40' },
  }
  const { groups } = parse(readFileSync(file, 'utf8')) as RuleFile
  assert.deepEqual(
    groups.flatMap(({ rules }) => rules.map(({ alert }) => alert)),
    Object.keys(faults),
  )
  const firing = 'count by (alertname) (ALERTS{alertstate="firing"})'
  const tests = [['', {}] as const, ...Object.entries(faults)].map(([alert, fault]) => ({
    interval: '1m',
    input_series: Object.entries({ ...healthy, ...fault }).map(([name, values]) => ({
      series: name.replace(/\{|$/, start => (start === '' ? '{job="bayou"}' : '{job="bayou",')),
      values,
    })),
    promql_expr_test: [
      { expr: firing, eval_time: '0m', exp_samples: [] },
      { expr: firing, eval_time: '40m', exp_samples: alert === '' ? [] : [{ labels: `{alertname="${alert}"}`, value: 1 }] },
    ],
  }))
  await run('promtool', ['test', 'rules', written('tests.yaml', { rule_files: [file], tests })])
})

test('the alerts add up what several coordinators report', { skip: noPrometheus }, async () => {
  const slots = 'bayou_cluster_coordinator_slots{'
  const first = 'bayou_cluster_coordinator{'
  const lag = (group: string): string => `bayou_group_lag_records{group="${group}",topic="${group}",`
  /** The alert that fires, and the series of each broker. */
  const scenes: [string, ...Record<string, string>[]][] = [
    ['', { [first]: '1x40', [slots]: '32x40' }, { [first]: '0x40', [slots]: '32x40' }],
    ['BayouNoCoordinator', { [first]: '1x40', [slots]: '32x40' }, { [first]: '0x40', [slots]: '0x40' }],
    ['BayouGroupFallsBehind', { [lag('(other)')]: '6000+10x40' }, { [lag('(other)')]: '6000+10x40' }],
    ['', { [lag('(other)')]: '50000+10x40' }, { [lag('(other)')]: '40000-500x40' }],
    // After a move, two brokers may show one group.
    ['', { [lag('g')]: '6000+10x40' }, { [lag('g')]: '6000+10x40' }],
  ]
  const expr = 'count by (alertname) (ALERTS{alertstate="firing",alertname!="BayouAbsent"})'
  const tests = scenes.map(([alert, ...brokers]) => ({
    interval: '1m',
    input_series: brokers.flatMap((broker, i) =>
      Object.entries(broker).map(([start, values]) => ({ series: `${start}job="bayou",instance="${i}"}`, values })),
    ),
    promql_expr_test: [{ expr, eval_time: '40m', exp_samples: alert === '' ? [] : [{ labels: `{alertname="${alert}"}`, value: 1 }] }],
  }))
  await run('promtool', ['test', 'rules', written('coordinators.yaml', { rule_files: [join(chart, 'files', 'alerts.yaml')], tests })])
})

test('BayouLoopBlocked fires on the metrics of a broker that stalls, or is throttled', { skip: noPrometheus }, async t => {
  const broker = await startTestBroker({ store: 'memory:', readyMs: 90_000 })
  t.after(() => broker.kill())
  const scrape = async () => [...(await (await fetch(`${broker.http}/metrics`)).text()).matchAll(/^(nodejs_eventloop_\w+) (.+)$/gm)]
  for (const { runMs, stopMs, times } of [
    { runMs: 2000, stopMs: 2000, times: 1 },
    { runMs: 10, stopMs: 90, times: 20 },
  ]) {
    await scrape()
    for (let i = 0; i < times; i++) {
      await sleep(runMs / 2)
      broker.process.kill('SIGSTOP')
      await sleep(stopMs)
      broker.process.kill('SIGCONT')
      await sleep(runMs / 2)
    }
    const series = (await scrape()).map(([, name, value]) => ({ series: `${name}{job="bayou"}`, values: `${value}x10` }))
    const expr = 'count(ALERTS{alertstate="firing",alertname="BayouLoopBlocked"})'
    const fires = { expr, eval_time: '10m', exp_samples: [{ labels: '{}', value: 1 }] }
    const tests = [{ interval: '1m', input_series: series, promql_expr_test: [fires] }]
    await run('promtool', ['test', 'rules', written('stalls.yaml', { rule_files: [join(chart, 'files', 'alerts.yaml')], tests })])
  }
})

test('every panel has data, and an alert fires when the store of an idle broker stops', { skip, timeout: 240_000 }, async t => {
  const minio = await startMinio({ dir: join(work, 'minio') })
  t.after(() => minio.stop())
  const start = async (name: string, args: string[] = []) => {
    const broker = await startTestBroker({ store: `s3://${minio.bucket}/${name}`, args, env: minio.env, readyMs: 90_000 })
    t.after(() => broker.kill())
    return broker
  }
  const [idle, busy, rendered] = await Promise.all([
    start('idle'),
    start('busy', ['--backup-target', join(work, 'backups'), '--topic-declarations', 'shown bayou.attach.table=topics/missing']),
    render(folder('values/monitored.yaml')),
  ])
  const hasBecomeIdle = sleep(memberOptions(rendered.config).idleAfterMs! + 3000)

  // As the operator does, Prometheus names the job after the Service that the ServiceMonitor selects.
  const wanted = Object.entries(rendered.one('ServiceMonitor').spec.selector.matchLabels!)
  const services = rendered.all('Service').filter(({ metadata }) => wanted.every(([name, value]) => metadata.labels[name] === value))
  assert.equal(services.length, 1)
  const [idleTarget, busyTarget] = [idle, busy].map(({ http }) => new URL(http).host)
  const { groups } = rendered.one('PrometheusRule').spec as unknown as RuleFile
  const impatient = groups.map(group => ({ ...group, rules: group.rules.map(rule => ({ ...rule, for: '1s' })) }))
  await run('promtool', ['check', 'rules', written('rendered.yaml', { groups })])
  const config = written('prometheus.yaml', {
    global: { scrape_interval: '2s', evaluation_interval: '1s' },
    rule_files: [written('rules.yaml', { groups: impatient })],
    scrape_configs: [
      { job_name: services[0]!.metadata.name, static_configs: [{ targets: [idleTarget, busyTarget], labels: { namespace: 'events' } }] },
    ],
  })
  const address = `127.0.0.1:${(await freePorts(1))[0]}`
  const prometheus = startDaemon(
    ['prometheus', `--config.file=${config}`, `--storage.tsdb.path=${join(work, 'tsdb')}`, `--web.listen-address=${address}`],
    { PATH: process.env['PATH']! },
  )
  t.after(() => prometheus.kill())
  const until = <T>(what: string, check: () => Promise<T>) => whileRunning([prometheus], eventually(what, check))
  const api = async <T>(path: string): Promise<T> => {
    const body = (await (await fetch(`http://${address}/api/v1/${path}`)).json()) as { error?: string; data: T }
    assert.equal(body.error, undefined, path)
    return body.data
  }
  const query = async (expr: string): Promise<Sample[]> => {
    await sleep(25)
    return (await api<{ result: Sample[] }>(`query?${new URLSearchParams({ query: expr }).toString()}`)).result
  }
  await until('Prometheus', async () => (await fetch(`http://${address}/-/ready`).catch(() => null))?.ok)

  const client = await RawClient.connect(busy.address)
  t.after(() => client.close())
  // Only a topic with a retention has the series of BayouGroupNearRetention.
  const configs = [{ name: 'retention.ms', value: '604800000' }]
  const created = await client.send(CreateTopics, 7, { topics: [{ name: 'orders', numPartitions: 1, replicationFactor: 1, configs }] })
  const topic = { name: 'orders', id: created.topics[0]!.topicId }
  const useBroker = async (): Promise<void> => {
    await fetchOne(client, topic, await produceOk(client, topic, batchOf(['a', 'b'])))
    const partitions = [{ partitionIndex: 0, committedOffset: 1 }]
    await client.send(OffsetCommit, 8, { groupId: 'billing', topics: [{ name: 'orders', partitions }] })
  }
  const source = await start('source')
  await httpClient({ url: busy.http }).call('POST /links', { name: 'old', bootstrap: source.address, topics: 'none' })
  const files = rendered.all('ConfigMap').flatMap(({ metadata, data }) => (metadata.labels['grafana_dashboard'] ? Object.values(data) : []))
  const { panels } = JSON.parse(files[0]!) as Dashboard
  const queries = panels.flatMap(({ title, targets = [] }) => targets.map(({ expr }) => ({ title, expr })))
  assert.ok(queries.length > 20)
  for (const { title, expr } of queries) {
    // Without its fallback, so that a wrong name or label is noticed.
    const plain = expr.replaceAll('$__rate_interval', '2m').replaceAll(' or vector(0)', '')
    await until(`data for ${title}`, async () => {
      if ((await query(plain)).some(({ value }) => Number.isFinite(Number(value[1])))) return true
      await useBroker()
      await client.send(CreateTopics, 7, { topics: [{ name: 'orders', numPartitions: 1, replicationFactor: 1 }] })
      return await sleep(200, false)
    })
  }
  // A lone broker has no failed requests to others, and one without TLS no certificate, and so no such series.
  // The causes of lag are provoked in lag-causes.slow.ts.
  const selectors = groups.flatMap(({ rules }) => rules.flatMap(({ expr }) => expr.match(/\w+\{.*?\}/g)!))
  for (const selector of selectors.filter(
    text => !/^bayou_(cluster_request_failures|certificate_expiry)_|^bayou_group_lag_cause/.test(text),
  ))
    await until(selector, async () => (await query(selector)).length > 0)

  await hasBecomeIdle
  const alerts = (names: string): Promise<Sample[]> => query(`ALERTS{alertstate="firing", instance="${idleTarget}", alertname=~"${names}"}`)
  const aboutTheStore = 'BayouStoreUnreachable|BayouNotReady'
  await until('no alert', async () => (await alerts(aboutTheStore)).length === 0)
  await minio.stop()
  await until('the alerts', async () => (await alerts(aboutTheStore)).length === 2)
  const active = await api<{ alerts: { labels: Sample['metric']; annotations: Sample['metric'] }[] }>('alerts')
  const unreachable = active.alerts.find(
    ({ labels }) => labels['alertname'] === 'BayouStoreUnreachable' && labels['instance'] === idleTarget,
  )
  assert.match(unreachable!.annotations['description']!, /^127\.0\.0\.1:\d+ has had no response from the object store for \d/)
})
