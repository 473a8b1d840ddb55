/** The walk through KUBERNETES.md: helm and kubectl with a real API server. No pod runs; test/helm/upgrades.slow.ts does that. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { parse, stringify } from 'yaml'
import { loadConfig } from '../../src/config/load.ts'
import { definitionOf, startControlPlane } from '../helm/control-plane.ts'
import { Rendered } from '../helm/rendered.ts'
import type { Reader } from './reader.ts'

export async function walkKubernetes(reader: Reader): Promise<void> {
  const plane = await startControlPlane(reader.folder)
  try {
    reader.env['KUBECONFIG'] = join(reader.folder, 'kubeconfig')
    for (const kind of ['ServiceMonitor', 'PrometheusRule']) {
      await plane.call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', definitionOf(kind))
    }
    // Their addresses are only stored.
    const block = (part: string): Promise<string> => reader.verbatim(reader.text(part))
    assert.match(await block('--install'), /^Bootstrap server: +events-bayou\.default\.svc\.cluster\.local:9092$/m)
    reader.write('topics.yaml', reader.text('# topics.yaml'))
    await block('--values topics.yaml')
    reader.write('console.yaml', reader.text('# console.yaml'))
    await block('kubectl create secret')
    const token = await reader.inline('kubectl get secret', { prints: /^[0-9a-f]{48}$/ })
    await block('external.enabled')
    await block('prometheusRule.enabled')
    await block('--reset-then-reuse-values')

    const release = new Rendered(await reader.sh('helm get manifest events 2>/dev/null'))
    const portsOf = (name: string) =>
      release.all('Service').flatMap(({ metadata, spec }) => (metadata.name === name ? spec.ports.map(({ port }) => port) : []))
    assert.ok(portsOf('events-bayou-headless').includes(9644))
    assert.deepEqual(portsOf('events-bayou-external'), [9092])
    assert.ok(portsOf('events-bayou').includes(9092))
    assert.equal(release.one('StatefulSet').spec.replicas, 3)
    const environment = { ...release.environmentOf(0), BAYOU_HTTP_TOKEN: token }
    const { config } = loadConfig({ flags: { '--config': 'bayou.yaml' }, environment, readFile: () => release.settingsFile })
    assert.equal(config['http.auth'], 'bearer')
    const configs = { 'retention.ms': '2592000000' }
    assert.deepEqual(release.declarationsWith(config).topics, [{ name: 'orders', partitions: 12, configs, allowsDataLoss: false, line: 2 }])
    const values = parse(reader.text('# console.yaml')) as { serviceMonitor: object }
    assert.partialDeepStrictEqual(release.one('ServiceMonitor').spec.endpoints[0], values.serviceMonitor)
    reader.write('rules.yaml', stringify(release.one('PrometheusRule').spec))
    await reader.sh('promtool check rules rules.yaml', { prints: /SUCCESS: [1-9]\d* rules/ })
  } finally {
    await plane.stop()
  }
}
