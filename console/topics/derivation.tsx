/** The sources, the lag and the query of a derived topic, above its tabs. */
import { Fragment } from 'react'
import type { ReactNode } from 'react'
import type { DerivedTopic } from '../../src/http/api/contract/derived.ts'
import { recordText } from '../../src/http/api/contract/failed-record.ts'
import { count, plural, sentence } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { Notice } from '../ui/states.tsx'

const titles = {
  running: 'This topic is derived from other topics.',
  paused: 'This derived topic is paused.',
  stopped: 'This derived topic has stopped.',
}

export function Derivation({
  derived: { name, state, problem, failedRecord: record, sql, sources, failed, warnings },
}: {
  derived: DerivedTopic
}): ReactNode {
  const tone = state === 'stopped' ? 'danger' : state === 'paused' || problem !== null || warnings.length > 0 ? 'warning' : 'plain'
  return (
    <Notice tone={tone} title={titles[state]} details={sql?.trim() ?? ''}>
      {problem !== null && `${sentence(problem)} `}
      {record !== undefined && (
        <>
          <a href={href(['topics', record.source, 'messages'], { partition: record.partition, offset: record.offset })}>
            View the {recordText(record)}
          </a>
          {'. '}
        </>
      )}
      {state !== 'running' && (
        <>
          {state === 'stopped' ? 'After fixing the cause, resume' : 'Resume'} it with{' '}
          <code>bayou derive resume {name.startsWith('-') ? `-- ${name}` : name}</code>
          {'. '}
        </>
      )}
      {warnings.map(warning => `${sentence(warning)} `)}
      {'Sources: '}
      {sources.map((source, at) => (
        <Fragment key={source.name}>
          {at > 0 && ', '}
          <a href={href(['topics', source.name])}>{source.name}</a> (lag {count(source.lag)})
        </Fragment>
      ))}
      {'. '}
      {failed !== null && failed > 0 && <a href={href(['topics', `${name}.errors`])}>{plural(failed, 'failed record')}</a>}
    </Notice>
  )
}
