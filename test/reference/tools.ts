/** Finds, installs and builds the programs of a deployment. That happens outside of the sandbox, which reaches no registry. */
import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { buildMinio } from '../../scripts/minio.ts'
import { classPath } from '../conformance/java-client.ts'
import { root } from '../support/source-scan.ts'
import type { Library } from './workloads.ts'

export interface Tools {
  readonly helm: string
  readonly minio: string
  readonly mc: string
  readonly python: string
  /** The commands of the programs in clients/. */
  readonly clients: Readonly<Record<Library, readonly string[]>>
}

const outputOf = (script: string, ...args: string[]): string => execFileSync(join(root, script), args, { encoding: 'utf8' }).trim()
const source = (name: string): string => join(import.meta.dirname, 'clients', name)

/** Compiles into `folder`. */
export async function prepareTools(folder: string): Promise<Tools> {
  const missing = ['ip', 'tc', 'nft', 'prometheus', 'javac'].filter(name => spawnSync('sh', ['-c', `command -v ${name}`]).status !== 0)
  if (missing.length > 0) throw new Error(`${missing.join(', ')} not found: run .ci/run install`)
  const jars = classPath(outputOf('scripts/fetch-kafka-clients.sh'))
  const python = outputOf('test/support/delta-python.sh')
  const lean = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-XX:-UsePerfData', '-Xmx256m']
  execFileSync('javac', [...lean.map(flag => `-J${flag}`), '-d', folder, '-cp', jars, source('Clients.java')])
  const kafkajs = [process.execPath, '--no-warnings', source('kafkajs.ts')]
  return {
    helm: outputOf('test/helm/helm.sh'),
    minio: await buildMinio(console.log),
    mc: join(outputOf('test/support/conda.sh', 'mc', 'minio-client'), 'mc'),
    python,
    clients: {
      kafkajs,
      'guarded-kafkajs': [...kafkajs, '--guarded'],
      librdkafka: [python, source('librdkafka.py')],
      java: ['java', ...lean, '-cp', `${jars}:${folder}`, 'Clients'],
    },
  }
}
