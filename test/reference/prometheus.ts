/** A Prometheus on its own host, configured as the operator would from the chart's ServiceMonitor and PrometheusRule. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../failover/until.ts'
import { NAMESPACE } from './brokers.ts'
import type { Brokers } from './brokers.ts'
import type { Host } from './network.ts'
import { note } from './time.ts'

interface Sample {
  readonly metric: Readonly<Record<string, string>>
  readonly value: readonly [number, string]
}

interface Alert {
  readonly state: string
  readonly labels: Sample['metric']
  readonly annotations: { readonly description: string }
}

interface Rule {
  readonly expr: string
  readonly for?: string
}

/** A broker takes five minutes to call a partition stuck. */
const FIRING_WAIT_MS = 8 * 60_000

/** In the rules for the causes of lag, each minute lasts three seconds, so that they fire within a scene. */
function hurried(rule: Rule): Rule {
  const shortened = (text: string): string => text.replaceAll(/\b(\d+)m\b/g, (_, minutes: string) => `${3 * Number(minutes)}s`)
  return /^max by .*bayou_group_lag_cause/.test(rule.expr) ? { ...rule, expr: shortened(rule.expr), for: shortened(rule.for!) } : rule
}

export class Prometheus {
  readonly #host: Host
  readonly #targets: number

  constructor(host: Host, brokers: Brokers) {
    const { rendered, pods } = brokers
    this.#host = host
    this.#targets = pods.length
    const { selector, endpoints } = rendered.one('ServiceMonitor').spec
    const { port, path, interval, scrapeTimeout, basicAuth } = endpoints[0]!
    const wanted = Object.entries(selector.matchLabels!)
    const services = rendered.all('Service').filter(({ metadata }) => wanted.every(([name, value]) => metadata.labels[name] === value))
    const config = {
      global: { scrape_interval: interval, scrape_timeout: scrapeTimeout, evaluation_interval: interval },
      rule_files: ['rules.yaml'],
      scrape_configs: services.map(({ metadata }) => ({
        job_name: metadata.name,
        metrics_path: path,
        basic_auth: basicAuth && { username: brokers.secretOf(basicAuth.username), password: brokers.secretOf(basicAuth.password) },
        static_configs: pods.map(pod => ({ targets: [pod.addressOf(port)], labels: { namespace: NAMESPACE, pod: pod.host.name } })),
      })),
    }
    const { groups } = rendered.one('PrometheusRule').spec as unknown as { groups: { rules: Rule[] }[] }
    const rules = { groups: groups.map(group => ({ ...group, rules: group.rules.map(hurried) })) }
    writeFileSync(join(host.folder, 'rules.yaml'), JSON.stringify(rules))
    writeFileSync(join(host.folder, 'prometheus.yaml'), JSON.stringify(config))
    host.run(['prometheus', '--config.file=prometheus.yaml', '--storage.tsdb.path=data'])
  }

  async query(expression: string): Promise<Sample[]> {
    return (await this.#get<{ result: Sample[] }>(`query?query=${encodeURIComponent(expression)}`)).result
  }

  /** The alerts that were pending or firing since then. Most rules wait longer than a scene lasts before they fire. */
  async alertsSince(sinceMs: number): Promise<string[]> {
    const samples = await this.query(`count by (alertname) (count_over_time(ALERTS[${Date.now() - sinceMs}ms]))`)
    return samples.map(({ metric }) => metric['alertname']!).sort()
  }

  /** Waits until an alert fires for a consumer group, and returns its description. */
  async firing(name: string, group: string): Promise<string> {
    for (const endMs = performance.now() + FIRING_WAIT_MS; ; await sleep(2000)) {
      const { alerts } = await this.#get<{ alerts: Alert[] }>('alerts')
      const alert = alerts.find(({ state, labels }) => state === 'firing' && labels['alertname'] === name && labels['group'] === group)
      if (alert !== undefined) {
        note(`${name} fires: ${alert.annotations.description}`)
        return alert.annotations.description
      }
      assert.ok(performance.now() < endMs, `${name} does not fire for ${group}: ${JSON.stringify(alerts.map(({ labels }) => labels))}`)
    }
  }

  /** Resolves when it has scraped every broker, and evaluated every rule without an error. */
  async working(): Promise<void> {
    await until('Prometheus scrapes all brokers', async () => (await this.query('max_over_time(bayou_ready[1h])')).length === this.#targets)
    await until('Prometheus evaluates all rules', async () => {
      const { groups } = await this.#get<{ groups: { rules: { health: string }[] }[] }>('rules')
      return groups.length > 0 && groups.every(({ rules }) => rules.every(({ health }) => health === 'ok'))
    })
  }

  async #get<T>(path: string): Promise<T> {
    const { data, error } = (await (await fetch(`http://${this.#host.ip}:9090/api/v1/${path}`)).json()) as { data: T; error?: string }
    assert.equal(error, undefined, path)
    return data
  }
}
