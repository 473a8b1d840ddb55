/** The work that no client waits for, so that its failure is easy to miss: backups, erasures and maintenance. */
import type { ReactNode } from 'react'
import type { BackgroundWork, BackupStatus, ErasureUnderWay } from '../../src/contract/background.ts'
import { useApi } from '../lib/api.ts'
import { count, dateTime, duration, plural, sentence } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { useSession } from '../lib/session.ts'
import { Badge, Card } from '../ui/layout.tsx'
import type { Tone } from '../ui/layout.tsx'
import { Loaded, Notice } from '../ui/states.tsx'

type Mark = readonly [Tone, string]

export function BackgroundWorkCard(): ReactNode {
  const query = useApi('GET /background-work', {}, { everyMs: 5000 })
  return (
    <Card title="Background work">
      <Loaded query={query}>
        {work => (
          <>
            {work.unanswered.length > 0 && (
              <Notice tone="warning" title={`No status from ${work.unanswered.map(id => `broker ${id}`).join(', ')}.`}>
                Brokers that are not responding do not report their background work. Check the broker list below.
              </Notice>
            )}
            <div className="work">
              <Backup backup={work.backup} />
              <Erasures work={work} />
              <Waiting work={work} />
            </div>
          </>
        )}
      </Loaded>
    </Card>
  )
}

function Panel({ title, value, mark, children }: { title: string; value: string; mark: Mark | null; children: ReactNode }): ReactNode {
  return (
    <div className="stat" role="group" aria-label={title}>
      <h3>{title}</h3>
      <p className="stat-value">
        {value}
        {mark && (
          <Badge tone={mark[0]} hasDot>
            {mark[1]}
          </Badge>
        )}
      </p>
      {children}
    </div>
  )
}

const seconds = (amount: number): string => duration(Math.max(1, Math.round(amount)) * 1000)

const backupStates: Readonly<Record<BackupStatus['state'], { readonly mark: Mark | null; readonly advice: ReactNode }>> = {
  ok: { mark: ['good', 'On schedule'], advice: null },
  pending: { mark: ['plain', 'Running'], advice: 'The first backup is in progress.' },
  overdue: {
    mark: ['danger', 'Overdue'],
    advice: (
      <>
        A backup is taking too long. Check that the backup target is reachable, or increase <code>backup.interval.ms</code>.
      </>
    ),
  },
  failing: {
    mark: ['danger', 'Failing'],
    advice: (
      <>
        Check that the brokers can write to <code>backup.target</code>. The backup is retried automatically.
      </>
    ),
  },
  unscheduled: {
    mark: ['warning', 'Not scheduled'],
    advice: (
      <>
        Set <code>backup.target</code> on all brokers, or run <code>bayou backup create</code> regularly.
      </>
    ),
  },
  unknown: {
    mark: null,
    advice: (
      <>
        The broker that runs backups (the first coordinator) has not reported their status. If this persists, run{' '}
        <code>bayou backup list</code> on the target.
      </>
    ),
  },
}

function Backup({ backup: { state, startedAt, ageSeconds, intervalSeconds, target, error } }: { backup: BackupStatus }): ReactNode {
  // Brokers that only their own machine can reach are there for development.
  const isLocal = useSession().listeners.every(({ address }) => /^(127(\.\d+){3}|localhost|\[::1\]):/.test(address))
  const { mark: usual, advice } = backupStates[state]
  const mark: Mark | null = state === 'unscheduled' && isLocal ? ['plain', usual![1]] : usual
  // A failure may come before the coordinator has read which backups there are.
  const none = state === 'unknown' ? 'Unknown' : state === 'failing' ? 'None known' : 'None'
  const facts = [
    startedAt !== null && `Started ${dateTime(startedAt)}`,
    intervalSeconds !== null && `Every ${seconds(intervalSeconds)}`,
    target,
  ].filter(Boolean)
  return (
    <Panel title="Last backup" value={ageSeconds === null ? none : `${seconds(ageSeconds)} ago`} mark={mark}>
      {facts.length > 0 && <p className="muted">{facts.join(' · ')}</p>}
      {error !== null && <p>{sentence(error)}</p>}
      {advice && <p className="muted">{advice}</p>}
    </Panel>
  )
}

const erasureSteps = {
  rows: 'Step 1 of 3, removing rows',
  history: 'Step 2 of 3, deleting earlier table versions',
  lanes: 'Step 3 of 3, clearing the write-ahead logs',
}
/** Further erasures are folded away. */
const ERASURES_SHOWN = 3
/** A step can last without failing: while it rewrites a large table, or waits for other erasures. */
const STEP_USUAL_SECONDS = 900

function Erasures({ work: { erasures, hidden } }: { work: BackgroundWork }): ReactNode {
  const { mayReadRecords, hint } = useSession()
  const total = erasures.length + hidden.erasures
  const heldUp = erasures.filter(({ waitsFor }) => waitsFor !== null)
  const ordered = [...heldUp, ...erasures.filter(({ waitsFor }) => waitsFor === null)]
  const isSlow = heldUp.length === 0 && erasures.some(({ stepSeconds }) => stepSeconds > STEP_USUAL_SECONDS)
  const mark: Mark | null = heldUp.length > 0 ? ['danger', `${heldUp.length} blocked`] : isSlow ? ['warning', 'Slow'] : null
  return (
    <Panel title="Erasures" value={total === 0 ? 'None in progress' : `${count(total)} in progress`} mark={mark}>
      {ordered.length > 0 && <ErasureList erasures={ordered.slice(0, ERASURES_SHOWN)} />}
      {ordered.length > ERASURES_SHOWN && (
        <details>
          <summary>{ordered.length - ERASURES_SHOWN} more</summary>
          <ErasureList erasures={ordered.slice(ERASURES_SHOWN)} />
        </details>
      )}
      {hidden.erasures > 0 && (
        <p className="muted">
          Not shown: {plural(hidden.erasures, 'erasure')}.{' '}
          {mayReadRecords ? 'Viewing them requires DESCRIBE on the topic resource @erase:<topic>.' : hint}
        </p>
      )}
      <p className="muted">
        {heldUp.length > 0 && 'Fix the cause, and the erasure resumes automatically. '}
        {isSlow && 'Large tables take longer, and the last step waits for erasures in derived topics to finish. '}
        <code>{'bayou erase <topic> --list'}</code> shows progress and receipts.
      </p>
    </Panel>
  )
}

function ErasureList({ erasures }: { erasures: readonly ErasureUnderWay[] }): ReactNode {
  return (
    <ul>
      {erasures.map(({ id, topic, step, stepSeconds, waitsFor }) => (
        <li key={id}>
          <strong>{topic ?? 'A purged topic'}</strong> <span className="mono muted">{id}</span>
          <p>
            {erasureSteps[step]} ({seconds(stepSeconds)} so far). {waitsFor !== null && `Blocked: ${waitsFor}.`}
          </p>
        </li>
      ))}
    </ul>
  )
}

function Waiting({ work: { maintenance, duties, hidden, unanswered } }: { work: BackgroundWork }): ReactNode {
  const { tables, lagSeconds, isLate, brokerId, topic } = maintenance
  const stuck = duties.length + hidden.duties
  const value = [tables > 0 && plural(tables, 'table'), stuck > 0 && plural(stuck, 'task')].filter(Boolean).join(', ')
  const mark = isLate || stuck > 0 ? (['warning', isLate ? 'Behind' : 'Blocked'] as const) : null
  return (
    <Panel title="Pending maintenance" value={value || (unanswered.length > 0 ? 'None known' : 'None')} mark={mark}>
      {tables === 0 ? (
        <p className="muted">No table merges, deletions or checkpoints are due{unanswered.length > 0 && ' on the other brokers'}.</p>
      ) : (
        <p>
          The oldest maintenance task has been pending for {seconds(lagSeconds)} on broker {brokerId}
          {topic !== null && (
            <>
              , for topic <a href={href(['topics', topic, 'table'])}>{topic}</a>
            </>
          )}
          .
        </p>
      )}
      {isLate && (
        <p className="muted">
          Check object store latency and that broker’s log, or increase <code>table.worker.threads</code>.
        </p>
      )}
      {duties.length > 0 && (
        <ul>
          {duties.map(({ subject, message, advice }, index) => (
            <li key={index}>
              <strong>{subject}</strong> {message} <span className="muted">{advice}</span>
            </li>
          ))}
        </ul>
      )}
      {hidden.duties > 0 && (
        <p className="muted">
          Not shown: {plural(hidden.duties, 'task')}. An administrator can see the details with <code>bayou doctor</code>.
        </p>
      )}
    </Panel>
  )
}
