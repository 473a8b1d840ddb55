/** MINIO.md, in the clone and with an existing MinIO. test/helm/first-install.slow.ts takes the steps after Helm, and compose.slow.ts after Compose. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import { createServer } from 'node:https'
import { createAuthority } from '../../support/certificates.ts'
import { blockOf } from '../pages.ts'
import type { Reader } from '../reader.ts'
import { assertRestartSkipsNothing } from '../restarted-consumer.ts'
import type { Walks } from './walk.ts'

/** The steps that follow each start. `to` replaces addresses of the page. */
export async function useTrial(reader: Reader, to = (text: string): string => reader.local(text)): Promise<void> {
  await reader.verbatim(to('curl -sS http://127.0.0.1:9644/health/ready --fail'), { soon: /^/ })
  reader.write('block.js', to(blockOf('README.md', "from 'kafkajs'").text))
  await reader.verbatim('node block.js', { prints: /^\{"country":"fr","amount":3\.5\}$/m })
  reader.write('table.py', to(reader.text('import DeltaTable')))
  // Without the variables of the other walks' store.
  await reader.verbatim('unset ${!AWS_@}; AWS_EC2_METADATA_DISABLED=true python table.py', {
    soon: /^\[\{'country': 'fr', 'amount': 3\.5\}\]$/m,
  })
  await assertRestartSkipsNothing(to('127.0.0.1:9092'))
}

/** Stands for an ingress with a certificate of a private authority, before the server of `endpoint`. */
export async function startTlsProxy(endpoint: string, port = 0) {
  const authority = await createAuthority()
  const server = createServer(await authority.issue([{ shortName: 'CN', value: 'minio' }]), (incoming, outgoing) => {
    const { method, headers, url: path } = incoming
    const forwarded = request(endpoint, { method, headers, path }, answer =>
      answer.pipe(outgoing.writeHead(answer.statusCode!, answer.headers)),
    )
    incoming.pipe(forwarded).on('error', error => outgoing.destroy(error))
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return { ca: authority.cert, url: `https://127.0.0.1:${server.address().port}`, stop: () => server.close().closeAllConnections() }
}

export const walks: Walks = {
  async 'docs/MINIO.md'(reader) {
    await reader.stopBrokers()
    const stopTrial = reader.beside(reader.text('npm run minio'))
    try {
      await useTrial(reader)
      await reader.block('CREATE SECRET', { prints: /'fr', 3\.5/ })
    } finally {
      assert.match(await stopTrial(), /"msg":"stopped"/)
    }
    await reader.sh('! curl -sS http://127.0.0.1:9000', { prints: /connect/ })

    const proxy = await startTlsProxy(reader.env['AWS_ENDPOINT_URL']!, Number(reader.local('127.0.0.1:9443').split(':')[1]))
    try {
      reader.write('ca.crt', proxy.ca)
      await reader.block('--contract', { prints: /at https:[^]*passes all 16 compatibility checks[^]*^0 errors[^]*"msg":"ready"/m })
      await reader.stopBrokers()
    } finally {
      proxy.stop()
    }
    await reader.block('helm template', {
      before: 'AWS_ENDPOINT_URL=https://minio.example.com:9443',
      after: 'cat bayou-manifests.yaml',
      prints: /^(?=[^]*kind: StatefulSet)(?=[^]*minio-keys)(?=[^]*minio-ca)/,
    })
  },
}
