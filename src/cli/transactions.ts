/** `bayou transactions`: list and abort. */
import type { Command } from 'commander'
import { subcommandsOf } from './help.ts'
import type { Cli } from './host.ts'
import { onBroker, yesOption } from './session.ts'
import type { Session } from './session.ts'
import { secondsText } from './terminal/units.ts'

export function transactions(command: Command, cli: Cli): void {
  const sub = subcommandsOf(command, { id: 'transactional id' })
  onBroker(sub('list', 'list the open transactions, oldest first').alias('ls'), cli, list)
  onBroker(sub('abort <id>', 'abort an open transaction, and fence its producer').option(...yesOption), cli, abort)
}

async function list({ api, terminal, show }: Session): Promise<void> {
  const result = await api.call('GET /transactions', {})
  show(result, () =>
    terminal.table(
      ['ID', 'AGE', 'TIMEOUT', 'PARTITIONS', 'TOPICS'],
      result.transactions.map(({ id, ageMs, timeoutMs, topics }) => [
        id,
        secondsText(ageMs / 1000),
        secondsText(timeoutMs / 1000),
        topics.reduce((sum, { partitions }) => sum + partitions.length, 0),
        topics.map(({ name }) => name).join(',') || null,
      ]),
    ),
  )
}

async function abort({ api, terminal, show, confirm }: Session, _: object, transaction: string): Promise<void> {
  await confirm(`Abort the open transaction of ${transaction}, discard its records and fence its producer?`)
  const result = await api.call('POST /transactions/:transaction/abort', { transaction })
  show(result, () => terminal.line(`Ended the transaction of ${transaction}, and fenced its producer.`))
}
