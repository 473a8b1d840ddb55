/** The sources, the lag and the query of a derived topic, above its tabs. */
import { Fragment } from 'react'
import type { ReactNode } from 'react'
import type { DerivedTopic } from '../../src/contract/derived.ts'
import { count, plural } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { warningText } from '../lib/wording.ts'
import { SourceLink } from '../ui/source-link.tsx'
import { Notice } from '../ui/states.tsx'
import { DerivationChanges } from './derivation-changes.tsx'

const titles = {
  running: 'This topic is derived from other topics.',
  paused: 'This derived topic is paused.',
  stopped: 'This derived topic has stopped.',
}

export function Derivation({ derived }: { derived: DerivedTopic }): ReactNode {
  const { name, state, problem, failedRecord: record, sql, sources, failed, warnings } = derived
  const tone = state === 'stopped' ? 'danger' : state === 'paused' || problem !== null || warnings.length > 0 ? 'warning' : 'plain'
  return (
    <Notice tone={tone} title={titles[state]} details={sql?.trim() ?? ''} choices={<DerivationChanges derived={derived} />}>
      {problem !== null && `${warningText(problem)} `}
      {record !== undefined && (
        <>
          <SourceLink record={record} />
          {'. '}
        </>
      )}
      {warnings.map(warning => `${warningText(warning)} `)}
      {'Sources: '}
      {sources.map((source, at) => (
        <Fragment key={source.name}>
          {at > 0 && ', '}
          <a href={href(['topics', source.name])}>{source.name}</a> (lag {count(source.lag)})
        </Fragment>
      ))}
      {'. '}
      {failed !== null && failed > 0 && <a href={href(['topics', name, 'failures'])}>{plural(failed, 'failed record')}</a>}
    </Notice>
  )
}
