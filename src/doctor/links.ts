/** Findings about links to other clusters. */
import type { LinkStatus } from '../contract/links.ts'
import { ok, orFine, sentence } from './finding.ts'
import type { Finding } from './finding.ts'

/** The most topics reported for one link. The link's status lists all of them. */
const TOPICS_MAX = 20

const advices: Partial<Record<LinkStatus['mirrors'][number]['state'], string>> = {
  stopped: 'See docs/MIGRATION.md for how to handle a stopped mirror topic.',
  promoted: 'Point the clients that still use the source cluster at this cluster, and copy over the records that exist only on the source.',
}

/** Returns no findings for a cluster without links. */
export function checkLinks(links: readonly LinkStatus[]): Finding[] {
  const findings = links.flatMap(({ name, problem, mirrors, warnings }): Finding[] => {
    const advice = `See bayou link status ${name}.`
    const troubled = mirrors
      .filter(mirror => mirror.problem !== null && mirror.problem !== problem && mirror.state !== 'paused')
      .slice(0, TOPICS_MAX)
    const ofLink = problem ?? mirrors.find(({ state }) => state === 'paused')?.problem ?? null
    return [
      ...(ofLink === null
        ? []
        : [{ id: 'link.source', severity: 'warning', subject: `link ${name}`, message: sentence(ofLink), advice } as const]),
      ...troubled.map((mirror): Finding => ({
        id: 'link.mirror',
        severity: mirror.state in advices ? 'error' : 'warning',
        subject: `topic ${mirror.name}`,
        message: sentence(mirror.problem!),
        advice: advices[mirror.state] ?? advice,
      })),
      ...warnings.slice(0, TOPICS_MAX).map(({ topic, message }): Finding => ({
        id: 'link.outside',
        severity: 'warning',
        subject: `topic ${topic}`,
        message: sentence(message),
        advice,
      })),
    ]
  })
  return links.length === 0 ? [] : [...orFine(findings, ok('link.source', 'links', 'All cluster links are healthy.'))]
}
