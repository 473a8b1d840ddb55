/** The pages of the clients. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { root } from '../../support/source-scan.ts'
import { consume, produce } from './walk.ts'
import type { Walks } from './walk.ts'

const goProgram = (client: string): string => `package main
import ("context"; "time"; "github.com/twmb/franz-go/pkg/kgo")
func main() {
${client}
if err == nil { err = client.ProduceSync(context.Background(), &kgo.Record{Topic: "orders", Value: []byte("from-go")}).FirstErr() }
if err != nil { panic(err) }
}`

export const walks: Walks = {
  async 'docs/KAFKAJS.md'(reader) {
    const service = reader.local(reader.text('// billing.mts'))
    reader.write('billing.mts', service)
    reader.write('once.mts', service.replace(/^const producer = [^]*?^\}\n/m, reader.text('transactionalId')))
    await reader.sh('tsc --noEmit --strict --skipLibCheck --module nodenext --types node billing.mts once.mts')

    await reader.sh('bayou serve --group-initial-rebalance-delay-ms 0')
    const stop = reader.beside(reader.text('node billing'))
    await reader.block('produce orders', { prints: /^\{"country":"fr","total":8\.5\}$/m })
    await stop()
    const hasLeftWithoutLag = { prints: /^Members +0\nLag +0$/m }
    await reader.sh('bayou groups describe billing', hasLeftWithoutLag)

    await reader.sh(produce('orders', `'{"country":"de","amount":2}'`))
    await reader.sh('npx node once.mts', { until: /^billed /m })
    await reader.sh('bayou groups describe billing', hasLeftWithoutLag)
    await reader.sh('bayou consume invoices --until-end | sort', {
      prints: /^\{"country":"de","total":7\}\n\{"country":"fr","total":8\.5\}\n$/,
    })
  },

  async 'docs/CLIENTS.md'(reader) {
    await reader.sh('bayou serve --group-initial-rebalance-delay-ms 0')
    reader.save('producer.properties', '# producer.properties')
    await reader.block('kafka-console-producer.sh')
    reader.write('main.go', goProgram(reader.local(reader.text('kgo.NewClient'))))
    // With the modules and the caches of the user, whose home folder the reader lacks.
    await promisify(execFile)('go', ['run', join(reader.folder, 'main.go')], { cwd: join(root, 'test', 'clients', 'go') })
    await reader.block('from confluent_kafka', { soon: /"it"/ })
    await reader.sh(consume('orders', 3), { prints: /^(?=[^]*"de")(?=[^]*from-go)/ })
  },
}
