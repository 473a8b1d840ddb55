/** A real etcd, API server and controller manager on loopback. The controllers are those of StatefulSets and autoscalers, and the garbage collector. */
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { Agent, request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { createAuthority } from '../support/certificates.ts'
import { freePorts, startDaemon, whileRunning } from '../support/daemon.ts'
import { unless } from '../support/tools.ts'
import { helm, run } from './rendered.ts'

const binaries = process.env['BAYOU_TEST_KUBERNETES'] ?? ''
export const noKubernetes = unless(binaries !== '', 'BAYOU_TEST_KUBERNETES is not set; .ci/run test/helm sets it')

export interface ControlPlane {
  /** Rejects unless the request succeeds. */
  call<T = unknown>(method: string, path: string, body?: object): Promise<T>
  helm(...args: readonly string[]): Promise<{ readonly stdout: string }>
  /** Needs kubectl on the path. Returns its output. */
  kubectl(...args: readonly string[]): Promise<string>
  stop(): Promise<unknown>
}

export async function startControlPlane(work: string): Promise<ControlPlane> {
  const file = (name: string, content: string): string => {
    writeFileSync(join(work, name), content, { mode: 0o600 })
    return join(work, name)
  }
  const [clientPort, peerPort, port] = await freePorts(3)
  const [etcdUrl, peerUrl, server] = [`http://127.0.0.1:${clientPort}`, `http://127.0.0.1:${peerPort}`, `https://127.0.0.1:${port}`]
  const authority = await createAuthority()
  const { cert, key } = await authority.issue([{ shortName: 'CN', value: 'kubernetes' }])
  const token = randomUUID()
  const accountKey = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'sec1', format: 'pem' })
  const accountKeyFile = file('accounts.key', accountKey)
  const kubeconfig = file(
    'kubeconfig',
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster: { server, 'certificate-authority': file('ca.crt', authority.cert) } }],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    }),
  )
  const start = (program: string, flags: Readonly<Record<string, string | number | boolean>>) =>
    startDaemon([join(binaries, program), ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`)], { GOGC: '400' })
  const agent = new Agent({ ca: authority.cert, keepAlive: true })
  const call = <T>(method: string, path: string, body?: object): Promise<T> =>
    new Promise((resolve, reject) => {
      const json = JSON.stringify(body) ?? ''
      const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
      const headers = { authorization: `Bearer ${token}`, 'content-type': type, 'content-length': Buffer.byteLength(json) }
      request(server + path, { method, agent, headers }, response => {
        const parsed = (answer: string): T => {
          if (response.statusCode! >= 300) throw new Error(`${method} ${path}: ${answer}`)
          return (answer.startsWith('{') ? JSON.parse(answer) : answer) as T
        }
        resolve(text(response).then(parsed))
      })
        .on('error', reject)
        .end(json)
    })

  const daemons = [
    start('etcd', {
      'data-dir': join(work, 'etcd'),
      'listen-client-urls': etcdUrl,
      'advertise-client-urls': etcdUrl,
      'listen-peer-urls': peerUrl,
      'initial-advertise-peer-urls': peerUrl,
      'initial-cluster': `default=${peerUrl}`,
      'unsafe-no-fsync': true,
    }),
    start('kube-apiserver', {
      'etcd-servers': etcdUrl,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'secure-port': port!,
      // Endpoints may not have a loopback address.
      'endpoint-reconciler-type': 'none',
      'tls-cert-file': file('server.crt', cert),
      'tls-private-key-file': file('server.key', key),
      'token-auth-file': file('tokens.csv', `${token},test,test,system:masters\n`),
      'service-account-issuer': server,
      'service-account-key-file': accountKeyFile,
      'service-account-signing-key-file': accountKeyFile,
      'service-cluster-ip-range': '10.96.0.0/24',
      'enable-priority-and-fairness': false,
    }),
  ]
  const stop = (): Promise<unknown> => {
    agent.destroy()
    return Promise.all(daemons.map(daemon => daemon.kill()))
  }
  while (
    (await whileRunning(
      daemons,
      call('GET', '/readyz').catch(() => sleep(200)),
    )) !== 'ok'
  );
  const controllers = 'statefulset-controller,garbage-collector-controller,horizontal-pod-autoscaler-controller'
  daemons.push(
    start('kube-controller-manager', {
      kubeconfig,
      controllers,
      'bind-address': '127.0.0.1',
      'secure-port': 0,
      'leader-elect': false,
      'horizontal-pod-autoscaler-sync-period': '2s',
    }),
  )
  return {
    call: (method, path, body) => whileRunning(daemons, call(method, path, body)),
    helm: (...args) => run(helm, [...args, '--kubeconfig', kubeconfig], { env: { HOME: work } }),
    kubectl: async (...args) =>
      (await run('kubectl', [...args, '--kubeconfig', kubeconfig], { env: { HOME: work, PATH: process.env['PATH'] } })).stdout,
    stop,
  }
}

/** Stands for a kind of the Prometheus operator, without its schema. */
export function definitionOf(kind: string): object {
  const [group, plural] = ['monitoring.coreos.com', `${kind.toLowerCase()}s`]
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } }
  return {
    metadata: { name: `${plural}.${group}` },
    spec: { group, scope: 'Namespaced', names: { kind, plural }, versions: [{ name: 'v1', served: true, storage: true, schema }] },
  }
}
