/** The frame around all views, and which view a route has. */
import { Compass } from 'lucide-react'
import { Component, useEffect, useEffectEvent, useRef } from 'react'
import type { ReactNode } from 'react'
import { BrokersView } from '../cluster/brokers-view.tsx'
import { GroupView } from '../groups/group-view.tsx'
import { GroupsView } from '../groups/groups-view.tsx'
import { LinkView } from '../links/link-view.tsx'
import { LinksView } from '../links/links-view.tsx'
import { hasStatus, useApi } from '../lib/api.ts'
import { useRoute } from '../lib/router.ts'
import { SessionContext, useSession } from '../lib/session.ts'
import { OverviewView } from '../overview/overview-view.tsx'
import { SchemaView } from '../schemas/schema-view.tsx'
import { SubjectView } from '../schemas/subject-view.tsx'
import { SubjectsView } from '../schemas/subjects-view.tsx'
import { AclsView } from '../security/acls-view.tsx'
import { QuotasView } from '../security/quotas-view.tsx'
import { UsersView } from '../security/users-view.tsx'
import { SqlView } from '../sql/sql-view.tsx'
import { TopicView } from '../topics/topic-view.tsx'
import { TopicsView } from '../topics/topics-view.tsx'
import { Card, Page } from '../ui/layout.tsx'
import { Empty, Failure, Notice } from '../ui/states.tsx'
import { Toasts } from '../ui/toasts.tsx'
import { Sidebar } from './sidebar.tsx'
import { Entrance, SignIn } from './sign-in.tsx'

export function App(): ReactNode {
  const { data: session, error, refetch } = useApi('GET /session', {})
  if (hasStatus(error, 401)) return <SignIn />
  if (session !== undefined) {
    return (
      <SessionContext value={session}>
        <Frame />
      </SessionContext>
    )
  }
  return (
    error && (
      <Entrance title="The console cannot start">
        <Failure error={error} retry={refetch} />
      </Entrance>
    )
  )
}

function Frame(): ReactNode {
  const { path, params } = useRoute()
  const { clusterOperations } = useSession()
  // The overview would only show a refusal.
  const land = useEffectEvent(() => path[0] === '' && !clusterOperations.includes('DESCRIBE') && location.replace('#/topics'))
  useEffect(() => void land(), [])
  const main = useRef<HTMLElement>(null)
  const place = JSON.stringify(path.slice(0, 2))
  const shownPlace = useRef(place)
  useEffect(() => {
    if (shownPlace.current === place) return
    shownPlace.current = place
    // As after the load of a page, the keyboard continues at the start of the new view.
    main.current?.focus({ preventScroll: true })
    scrollTo(0, 0)
  }, [place])
  useEffect(() => {
    addEventListener('keydown', focusSearch)
    return () => removeEventListener('keydown', focusSearch)
  }, [])
  return (
    <div className="frame">
      <Sidebar onSkip={() => main.current?.focus()} />
      <main ref={main} tabIndex={-1}>
        <Boundary key={place}>{viewOf(path, params)}</Boundary>
      </main>
      <Toasts />
    </div>
  )
}

function viewOf([section, name, tab]: readonly string[], params: URLSearchParams): ReactNode {
  switch (section ?? '') {
    case '':
      return <OverviewView />
    case 'topics':
      return name ? <TopicView name={name} tab={tab || 'messages'} /> : <TopicsView />
    case 'sql':
      return <SqlView />
    case 'schemas':
      if (name) return <SubjectView name={name} />
      return params.has('id') ? <SchemaView id={params.get('id')!} /> : <SubjectsView />
    case 'groups':
      // The empty string is the id of a group, too.
      return name === undefined ? <GroupsView /> : <GroupView id={name} />
    case 'links':
      return name ? <LinkView name={name} /> : <LinksView />
    case 'brokers':
      return <BrokersView />
    case 'users':
      return <UsersView />
    case 'acls':
      return <AclsView />
    case 'quotas':
      return <QuotasView />
    default:
      return (
        <Page title="Not found">
          <Card>
            <Empty icon={Compass} title="This page does not exist" action={<a href="#/">Go to the overview</a>} />
          </Card>
        </Page>
      )
  }
}

function focusSearch(event: KeyboardEvent): void {
  if (event.key !== '/' || event.ctrlKey || event.metaKey || event.altKey) return
  if (event.target instanceof Element && event.target.closest('input, textarea, select, .dialog')) return
  const search = document.querySelector<HTMLInputElement>('input[type=search]')
  if (search === null) return
  event.preventDefault()
  search.focus()
  search.select()
}

/** A view that throws leaves the navigation usable. */
class Boundary extends Component<{ children: ReactNode }, { error: Error | null }> {
  override state: { error: Error | null } = { error: null }

  static getDerivedStateFromError(error: Error): { error: Error } {
    return { error }
  }

  override render(): ReactNode {
    if (this.state.error === null) return this.props.children
    return (
      <Page title="This page failed to load">
        <Notice tone="danger" title={this.state.error.message}>
          Reload the page. If it fails again, please report it as a Bayou bug.
        </Notice>
      </Page>
    )
  }
}
