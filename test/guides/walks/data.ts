import { walkMigration } from '../migration.ts'
import { consume, produce, writeClicks, writers } from './walk.ts'
import type { Walks } from './walk.ts'

export const walks: Walks = {
  async 'docs/MIGRATION.md'(reader) {
    await walkMigration(reader)
  },

  async 'docs/OTHER-PROGRAMS.md'(reader) {
    await reader.sh(`bayou serve --store s3://bucket --attach-allow s3://lake\n${produce('orders', 'first-order')}`)
    await reader.run('python', writeClicks)
    await reader.block('bayou attach', { prints: /Attached the table .* as the topic clicks/ })
    await reader.sh(consume('clicks', 1), { prints: /^u1=.*"page":"\/home"/m })

    await reader.sh('curl -sS http://127.0.0.1:9644/v1/topics/orders/versions/latest', { soon: /"endOffsets":\[[0,]*1/ })
    await reader.block('write_deltalake', { before: writers })
    await reader.sh(consume('orders', 3), { prints: /^(?=[^]*u1=hello)(?=[^]*=\{"user":"u1","amount":3\.5\})/ })
    await reader.block('consume orders', { prints: /^hello$/m })
  },

  async 'docs/DISASTER-RECOVERY.md'(reader) {
    await reader.sh(`bayou serve --store s3://bucket/prod\n${produce('orders', 'first-order')}`)
    await reader.block('backup create', { prints: /has 1 topic[^]*is intact/ })
    await reader.block('backup expire', { prints: /Deleted 0 backups/ })
    await reader.sh('bayou topics delete orders')
    await reader.block('topics undelete', { prints: /^orders [^]*^Undeleted the topic orders\.$/m })
    await reader.block('--as orders-restored')
    await reader.sh(consume('orders-restored', 1), { prints: /first-order/ })
    reader.save('backup.yaml', 'backup.target')
    await reader.sh('bayou serve --store s3://bucket/prod --config backup.yaml')
    await reader.sh('curl -sS http://127.0.0.1:9644/metrics', { soon: /^bayou_backup_age_seconds\{/m })
    await reader.block('backups/prod --store s3://bucket/restored', { prints: /is restored as of/ })
    await reader.block('bayou serve --store s3://bucket/restored')
    await reader.sh(consume('orders', 1), { prints: /first-order/ })
    await reader.block('bayou doctor', { prints: /data files .* are intact/ })
  },

  async 'docs/FILES.md'(reader) {
    await reader.sh('bayou serve')
    const rows = ['UA,2,2013-01-01T10:00:00Z', 'UA,NA,2013-01-02T10:00:00Z', 'AA,-4,2013-07-01T10:00:00Z', 'UA,10,2013-07-02T10:00:00Z']
    reader.write('flights.csv', `carrier,dep_delay,time_hour\n${rows.join('\n')}\n`)
    await reader.block('bayou produce flights', { prints: /dep_delay \(number\)/ })
    await reader.block('avg(dep_delay)', { prints: /^UA,3,6(\.0)?\r?\nAA,1,-4/m })
    await reader.block('bayou consume flights', { prints: /^\{"carrier":"AA","dep_delay":-4,/m })
  },

  async 'docs/ERASE.md'(reader) {
    await reader.sh(`bayou serve\necho '{"email":"alice@example.org"}' | bayou produce customers --key alice`)
    await reader.block('--key alice --dry-run', { prints: /^1 record of customers matches/m })
    await reader.block('--where', { prints: /^1 record of customers matches/m })
    // The receipt takes over a minute.
    await reader.block('--yes', { replace: [' --wait', ''], prints: /For the receipt/ })
    await reader.inline('bayou erase customers --list', { prints: /^[\w-]+ +1 /m })
    await reader.sh('bayou sql "SELECT count(*) AS n FROM customers"', { soon: /^n\s+0\s*$/ })
  },
}
