/** The access rule of each API route. The contract says what a route exposes, and this file says how ACLs apply to it. */
import { onView } from '../../../views/rights.ts'
import type { Operation } from '../../../security/acls.ts'
import { onCluster, onTopic, toMonitor } from '../../../callers/caller.ts'
import type { Rule } from '../../gate/route.ts'
import { onSubject } from '../../../callers/subject-access.ts'
import { erasureResource } from '../../../contract/erasures.ts'
import { routes } from '../../../contract/routes.ts'
import type { Checked, RouteKey } from '../../../contract/routes.ts'
import type { kafkaOperations } from '../kafka/api.ts'
import type { AdminParts } from './parts.ts'

/** The routes that need a rule of their own. The others use only a Kafka connection, whose requests are checked against the ACLs. */
type OwnKey = Exclude<RouteKey, keyof typeof kafkaOperations>

export function ruleOf(key: RouteKey, { slots }: AdminParts): Rule {
  const ofTable = { acl: 'kafka', slots: slots.tables } as const
  const ofSubject = {
    exposes: 'schemas',
    auditedAs: 'Reading schemas',
    acl: ({ subject }: { subject: string }) => onSubject('read', subject),
  } as const
  const toErase = {
    acl: ({ topic }: { topic: string }) => ({ ...onTopic('DELETE', erasureResource(topic)), unlessDeniedOn: topic }),
    auditedAs: 'Erase',
  } as const
  const toSeeErasures = { acl: ({ topic }: { topic: string }) => onTopic('DESCRIBE', erasureResource(topic)), auditedAs: 'Erase' } as const
  const ofSchemas = { exposes: 'schemas', acl: 'each' } as const
  const ofLinks = { acl: () => onCluster('ALTER'), auditedAs: 'Link' } as const
  const toAlterDerived = { acl: ({ topic }: { topic: string }) => onTopic('ALTER_CONFIGS', topic), auditedAs: 'Derive' } as const
  const toSeeDerived = { acl: ({ topic }: { topic: string }) => onTopic('DESCRIBE', topic), auditedAs: 'Derive' } as const
  const ofView = (operation: Operation) => ({ acl: ({ view }: { view: string }) => onView(operation, view), auditedAs: 'View' })
  const own: { readonly [Key in OwnKey]: Partial<Rule<Checked<Key>>> & Pick<Rule<Checked<Key>>, 'acl'> } = {
    // Open to every user, because the session explains why other routes are refused.
    'GET /session': { exposes: 'nothing', acl: 'none' },
    // The right to monitor is enough: the overview shows no more than /metrics does.
    'GET /usage': { acl: () => toMonitor() },
    'GET /overview': { acl: () => toMonitor() },
    'GET /history': { acl: () => toMonitor() },
    'GET /background-work': { acl: () => toMonitor() },
    'GET /settings': { acl: () => onCluster('DESCRIBE_CONFIGS') },
    'GET /duties': { acl: () => onCluster('DESCRIBE') },
    'GET /doctor': { acl: () => onCluster('DESCRIBE') },
    'POST /topic-summaries': ofTable,
    'GET /topics/:topic/auto-creators': { acl: ({ topic }) => onTopic('DELETE', topic) },
    'GET /deleted-topics': { acl: 'each' },
    'POST /deleted-topics/:topic/undelete': { acl: ({ topic }) => onTopic('DELETE', topic), auditedAs: 'Undelete' },
    'DELETE /deleted-topics/:topic': { acl: ({ topic }) => onTopic('DELETE', topic), auditedAs: 'Purge' },
    'POST /topics/:topic/erasures/preview': { ...toErase, slots: slots.erasures },
    'POST /topics/:topic/erasures': { ...toErase, slots: slots.erasures },
    'GET /topics/:topic/erasures': toSeeErasures,
    'GET /topics/:topic/erasures/:id': toSeeErasures,
    'GET /links': { acl: () => onCluster('DESCRIBE') },
    'GET /links/:link': { acl: () => onCluster('DESCRIBE') },
    'GET /links/:link/acls': ofLinks,
    'POST /link-checks': ofLinks,
    'POST /links': ofLinks,
    'PATCH /links/:link': ofLinks,
    'POST /links/:link/restart': ofLinks,
    'POST /links/:link/promote': ofLinks,
    'DELETE /links/:link': ofLinks,
    'GET /topics/:topic/table': ofTable,
    'GET /topics/:topic/table/preview': { acl: 'kafka', slots: slots.pages },
    'GET /topics/:topic/table/credentials': { acl: ({ topic }) => onTopic('READ', topic), auditedAs: 'Table credentials' },
    'GET /topics/:topic/table/files': ofTable,
    'GET /topics/:topic/table/history': ofTable,
    'GET /topics/:topic/table/offsets': ofTable,
    'GET /topics/:topic/table/version': ofTable,
    'POST /topics/:topic/table/accept': { acl: ({ topic }) => onTopic('ALTER_CONFIGS', topic), auditedAs: 'Accept' },
    'POST /sql': { acl: 'each', auditedAs: 'SQL' },
    'POST /sql/export': { acl: 'each', auditedAs: 'SQL' },
    'GET /sql/tables/:name': { ...ofTable, acl: 'each', auditedAs: 'SQL' },
    'GET /derived-topics': { acl: 'each' },
    'POST /derived-topics': { acl: ({ name }) => onTopic('WRITE', name), auditedAs: 'Derive' },
    'POST /derived-topic-trials': { acl: 'each', auditedAs: 'Derive' },
    'GET /derived-topics/:topic': toSeeDerived,
    'GET /derived-topics/:topic/errors': toSeeDerived,
    'GET /derived-topics/:topic/failed-record': toSeeDerived,
    'PATCH /derived-topics/:topic': toAlterDerived,
    'POST /derived-topics/:topic/pause': toAlterDerived,
    'POST /derived-topics/:topic/resume': toAlterDerived,
    'DELETE /derived-topics/:topic': toAlterDerived,
    'GET /views': { ...ofTable, acl: 'each' },
    'POST /views': { acl: ({ name }) => onView('CREATE', name), auditedAs: 'View' },
    'GET /views/:view': { ...ofTable, ...ofView('DESCRIBE') },
    'PATCH /views/:view': ofView('ALTER_CONFIGS'),
    'POST /views/:view/refresh': ofView('ALTER_CONFIGS'),
    'DELETE /views/:view': ofView('DELETE'),
    // Each entry needs its own rights too.
    'POST /declarations': { acl: () => onCluster('DESCRIBE'), auditedAs: 'Apply', slots: slots.declarations },
    'GET /subjects': ofSchemas,
    'POST /subject-summaries': ofSchemas,
    'GET /subjects/:subject': ofSubject,
    'GET /subjects/:subject/versions/:version': ofSubject,
    'GET /subjects/:subject/changes': ofSubject,
    'GET /schemas/:schema': ofSchemas,
    'GET /schemas/:schema/source': ofSchemas,
    'POST /schemas/:schema/encodings': ofSchemas,
    'GET /topics/:topic/subject': { ...ofSchemas, acl: 'kafka' },
  }
  return {
    admits: 'users',
    exposes: routes[key].exposes,
    acl: 'kafka',
    auditedAs: 'HTTP',
    ...(own as Partial<Record<RouteKey, Partial<Rule>>>)[key],
  }
}
