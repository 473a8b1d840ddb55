/** Renders the chart, and fills in what Kubernetes would for each pod. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { basename, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { parseAllDocuments } from 'yaml'
import { forStart, loadConfig } from '../../src/config/load.ts'
import type { Config } from '../../src/config/settings.ts'
import type { Declarations } from '../../src/declarations/declarations.ts'
import { parseDeclarations } from '../../src/declarations/parse.ts'
import { root } from '../support/source-scan.ts'
import { unless } from '../support/tools.ts'

export const run = promisify(execFile)
export const helm = process.env['BAYOU_TEST_HELM'] ?? ''
export const noHelm = unless(helm !== '', 'BAYOU_TEST_HELM is not set; test/helm/chart.sh sets it')
export const chart = join(root, 'helm', 'bayou')
export const folder = (name: string): string => join(root, 'test', 'helm', name)

interface Named {
  readonly name: string
}
export interface SecretKey extends Named {
  readonly key: string
}
export interface Container {
  readonly image: string
  readonly imagePullPolicy: string
  readonly command: readonly string[]
  readonly args: readonly string[]
  readonly lifecycle?: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } }
  readonly ports: readonly (Named & { readonly containerPort: number })[]
  readonly env?: readonly (Named & {
    readonly value?: string
    readonly valueFrom?: {
      readonly secretKeyRef?: Named & { readonly key: string; readonly optional?: boolean }
      readonly fieldRef?: { readonly fieldPath: string }
    }
  })[]
  readonly volumeMounts: readonly (Named & { readonly mountPath: string })[]
  readonly securityContext: Readonly<Record<string, unknown>>
  readonly [probe: `${string}Probe`]: {
    readonly httpGet: { readonly path: string; readonly port: string; readonly scheme?: string }
    readonly periodSeconds: number
    readonly timeoutSeconds: number
    readonly failureThreshold: number
  }
}
interface Manifest {
  readonly kind: string
  readonly metadata: Named & { readonly labels: Readonly<Record<string, string>>; readonly annotations?: Readonly<Record<string, string>> }
  readonly data: Readonly<Record<string, string>>
  readonly stringData: Readonly<Record<string, string>>
  readonly spec: {
    readonly replicas: number
    readonly serviceName: string
    readonly type: string
    readonly clusterIP?: string
    readonly trafficDistribution?: string
    readonly selector: Readonly<Record<string, unknown>> & { readonly matchLabels?: Readonly<Record<string, string>> }
    readonly ports: readonly (Named & { readonly port: number; readonly targetPort: string; readonly nodePort?: number })[]
    readonly endpoints: readonly {
      readonly port: string
      readonly path: string
      readonly scheme?: string
      readonly basicAuth?: { readonly username: SecretKey; readonly password: SecretKey }
      readonly interval: string
      readonly scrapeTimeout: string
    }[]
    readonly ingress: readonly { readonly ports: readonly { readonly port: string }[]; readonly from?: readonly object[] }[]
    readonly podSelector: { readonly matchLabels: Readonly<Record<string, string>> }
    readonly minAvailable?: number
    readonly maxUnavailable?: number
    readonly volumeClaimTemplates?: readonly { readonly metadata: Named }[]
    readonly template: {
      readonly metadata: { readonly labels: Readonly<Record<string, string>>; readonly annotations: Readonly<Record<string, string>> }
      readonly spec: {
        readonly serviceAccountName: string
        readonly terminationGracePeriodSeconds: number
        readonly securityContext: Readonly<Record<string, unknown>>
        readonly containers: readonly [Container]
        readonly volumes: readonly (Named & { readonly configMap?: Named; readonly secret?: { readonly secretName: string } })[]
      }
    }
  }
}

/** The objects of one kind in what helm rendered. */
export class Rendered {
  readonly #manifests: readonly Manifest[]

  constructor(text: string) {
    this.#manifests = parseAllDocuments(text)
      .map(document => {
        assert.deepEqual(document.errors, [])
        return document.toJS() as Manifest | null
      })
      .filter(manifest => manifest !== null)
  }

  get manifests(): readonly Manifest[] {
    return this.#manifests
  }

  get kinds(): readonly string[] {
    return this.#manifests.map(manifest => manifest.kind)
  }

  all(kind: string): readonly Manifest[] {
    return this.#manifests.filter(manifest => manifest.kind === kind)
  }

  one(kind: string): Manifest {
    const [found, ...others] = this.all(kind)
    assert.ok(found !== undefined && others.length === 0, `one ${kind} in ${this.kinds.join(', ')}`)
    return found
  }

  get pod(): Manifest['spec']['template'] {
    return this.one('StatefulSet').spec.template
  }

  get container(): Container {
    return this.pod.spec.containers[0]
  }

  /** The settings of the first broker; throws ConfigError. */
  get config(): Config {
    return this.configOf(0)
  }

  get settingsFile(): string {
    const text = this.all('ConfigMap').find(({ metadata }) => metadata.name === this.one('StatefulSet').metadata.name)?.data['bayou.yaml']
    assert.ok(text !== undefined)
    return text
  }

  /** The files of the ConfigMap that is mounted at this path. None for another kind of volume. */
  filesAt(path: string): Readonly<Record<string, string>> {
    const mount = this.container.volumeMounts.find(({ mountPath }) => mountPath === path)!
    const source = this.pod.spec.volumes.find(({ name }) => name === mount.name)?.configMap?.name
    return this.all('ConfigMap').find(({ metadata }) => metadata.name === source)?.data ?? {}
  }

  /** What a broker with these settings reads from the file that they name. */
  declarationsWith(config = this.config): Declarations {
    const path = config['declarations.file']
    const read = parseDeclarations(this.filesAt(dirname(path))[basename(path)]!, config)
    return 'problem' in read ? assert.fail(read.problem) : read
  }

  configOf(index: number, namespace?: string): Config {
    const environment = this.environmentOf(index, namespace)
    return forStart(loadConfig({ flags: { '--config': 'bayou.yaml' }, environment, readFile: () => this.settingsFile })).config
  }

  /** The variables of a pod, without those from Secrets. Pod n is in zone `zone-n`, on a node with the address 10.0.0.n. */
  environmentOf(index: number, namespace = 'events'): Record<string, string> {
    const fields: Record<string, string> = {
      'metadata.name': `${this.one('StatefulSet').metadata.name}-${index}`,
      'metadata.namespace': namespace,
      "metadata.labels['apps.kubernetes.io/pod-index']": String(index),
      "metadata.labels['topology.kubernetes.io/zone']": `zone-${index}`,
      'status.hostIP': `10.0.0.${index}`,
    }
    const variables: Record<string, string> = {}
    for (const { name, value, valueFrom } of this.container.env ?? []) {
      if (valueFrom?.fieldRef !== undefined) variables[name] = fields[valueFrom.fieldRef.fieldPath] ?? ''
      else if (value !== undefined) variables[name] = value.replaceAll(/\$\((\w+)\)/g, (text, other: string) => variables[other] ?? text)
    }
    return variables
  }
}

export function render(values: string | null, ...settings: readonly string[]): Promise<Rendered> {
  return renderChart(chart, values, ...settings)
}

export async function renderChart(chart: string, values: string | null, ...settings: readonly string[]): Promise<Rendered> {
  const files = [
    ...(values === null ? [] : ['--values', values]),
    ...settings.flatMap(setting => (setting.startsWith('--') ? [setting] : ['--set', setting])),
  ]
  // A helm that was built with `go install` thinks of an old Kubernetes.
  const { stdout } = await run(helm, ['template', 'demo', chart, '--namespace', 'events', '--kube-version', '1.31', ...files])
  return new Rendered(stdout)
}
