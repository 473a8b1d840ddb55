import { useState } from 'react'
import type { ReactNode } from 'react'
import type { Overview } from '../../src/contract/cluster.ts'
import { dollars, duration } from '../lib/format.ts'
import { Select } from '../ui/fields.tsx'
import { Bar, Card } from '../ui/layout.tsx'

const causes: Readonly<Record<string, string>> = {
  lane: 'Write-ahead log',
  tables: 'Table commits',
  maintenance: 'Maintenance',
  reads: 'Reads',
  backups: 'Backups',
  metadata: 'Metadata',
}

export function Bill({ bill, brokers }: Pick<Overview, 'bill' | 'brokers'>): ReactNode {
  const [chosen, choose] = useState('')
  const store = bill.stores.find(({ name }) => name === chosen) ?? bill.stores[0]
  if (store === undefined) return null
  const parts = [...Object.entries(store.byCause), ['Storage', store.storage] as const].toSorted((a, b) => b[1] - a[1])
  const counted = brokers.filter(({ status }) => status !== null).length
  const share = counted < brokers.length ? ` (only ${counted} of ${brokers.length} brokers included)` : ''
  const names = bill.stores.map(({ name }) => name)
  return (
    <Card
      title="Estimated monthly cost"
      note={`Cloud object store charges, projected from usage in the last ${duration(bill.seconds * 1000)}${share}`}
      actions={<Select aria-label="Price list" options={names} value={store.name} onChange={event => choose(event.target.value)} />}
    >
      <div className="card-body bill">
        <p className="bill-total">{dollars(store.total)}</p>
        <dl>
          {parts.map(([cause, amount]) => (
            <div key={cause}>
              <dt className="muted">{causes[cause] ?? cause}</dt>
              <dd>
                <Bar value={amount} max={store.total}>
                  {dollars(amount)}
                </Bar>
              </dd>
            </div>
          ))}
        </dl>
      </div>
    </Card>
  )
}
