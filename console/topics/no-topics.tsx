import { Layers, Lock } from 'lucide-react'
import type { ReactNode } from 'react'
import { noAccessText, useSession } from '../lib/session.ts'
import { Empty } from '../ui/states.tsx'

/** Invites to create a topic, but only a user who may. */
export function NoTopics({ title, children }: { title: string; children: ReactNode }): ReactNode {
  const session = useSession()
  if (!session.mayCreateTopics) {
    return (
      <Empty icon={Lock} title="You have access to no topics">
        {noAccessText(session, 'topics')}
      </Empty>
    )
  }
  // The form is on the overview.
  const action = session.clusterOperations.includes('DESCRIBE') && <a href="#/">Send your first record</a>
  return (
    <Empty icon={Layers} title={title} action={action}>
      {children}
    </Empty>
  )
}
