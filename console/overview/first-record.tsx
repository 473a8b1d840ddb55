/** The overview of a cluster without topics. */
import { Send } from 'lucide-react'
import type { ReactNode } from 'react'
import { api, hasCode, useChange } from '../lib/api.ts'
import { navigate } from '../lib/router.ts'
import { useSession } from '../lib/session.ts'
import { TopicNameField } from '../topics/create-topic.tsx'
import { Snippets } from '../ui/code.tsx'
import { TextArea, valuesOf } from '../ui/fields.tsx'
import type { Values } from '../ui/fields.tsx'
import { Failure, Notice } from '../ui/states.tsx'
import { producerSnippets } from './producer-snippets.ts'

async function send(values: Values): Promise<void> {
  const topic = values.text('name')
  try {
    await api.call('POST /topics', { name: topic })
  } catch (error) {
    // After a first attempt that got this far.
    if (!hasCode(error, 'TOPIC_ALREADY_EXISTS')) throw error
  }
  await api.call('POST /topics/:topic/records', { topic, records: [{ value: values.exact('value') }] })
  navigate(['topics', topic])
}

export function FirstRecord(): ReactNode {
  const { listeners, mayChange, hint } = useSession()
  const { start, error, isPending } = useChange(send)
  return (
    <section className="card welcome">
      <form
        className="stack"
        onSubmit={event => {
          event.preventDefault()
          start(valuesOf(event.currentTarget))
        }}
      >
        <div>
          <h2>Send your first record</h2>
          <p className="muted">
            It becomes a message in a Kafka topic and a row in a Delta table. Send it from here, or with any Kafka client.
          </p>
        </div>
        {mayChange ? (
          <>
            <TopicNameField label="Topic" defaultValue="greetings" />
            <TextArea label="Message" name="value" rows={3} defaultValue='{"hello": "Bayou"}' />
            {error && <Failure error={error} />}
            <button className="button primary" aria-busy={isPending}>
              <Send /> Send
            </button>
          </>
        ) : (
          <Notice title="This broker does not allow changes over HTTP.">{hint}</Notice>
        )}
      </form>
      <Snippets label="Clients" snippets={producerSnippets(listeners, 'greetings')} />
    </section>
  )
}
