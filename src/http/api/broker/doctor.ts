/** Runs the checks of src/doctor/ for the whole cluster. */
import { whyNotPublished } from '../../../topics/published-topics.ts'
import { checkClients } from '../../../doctor/clients.ts'
import { ok, orFine, ordered, sentence } from '../../../doctor/finding.ts'
import type { Finding } from '../../../doctor/finding.ts'
import { checkLinks } from '../../../doctor/links.ts'
import { checkLevel, checkSettings } from '../../../doctor/settings.ts'
import { checkTableCredentials } from '../../../doctor/table-credentials.ts'
import { onTopic } from '../../../callers/caller.ts'
import type { BrokerContext } from './context.ts'
import { formatFindings } from './format-advice.ts'
import { linkStatuses } from './links.ts'
import { transactionFindings } from './long-transactions.ts'
import { isServing, troublesOf } from './overview.ts'
import { askAll } from './reports.ts'
import { ownerFindings } from '../../../doctor/query-owners.ts'
import { problemsOf, visibleDerived } from '../../../derive/admin/status.ts'

export async function findingsOf(context: BrokerContext): Promise<Finding[]> {
  const { parts } = context
  const asking = askAll(parts, 'status')
  const [statuses, store, answers, formats, transactions, credentials] = await Promise.all([
    asking,
    asking.then(known => parts.storeCheck.findings(troublesOf(parts, known).length === 0)),
    askAll(parts, 'doctor'),
    formatFindings(context),
    transactionFindings(context),
    checkTableCredentials(parts.vendor, parts.broker.config),
  ])
  const reports = answers.flatMap(({ report }) => report ?? [])
  const ofBrokers = reports.flatMap(({ findings }) => findings)
  const about = (kind: string): Finding[] => ofBrokers.filter(({ id }) => id.startsWith(`${kind}.`))
  const cluster = troublesOf(parts, statuses).map(({ reason, isRestart }): Finding => ({
    id: 'cluster.health',
    severity: !isServing(statuses) ? 'error' : isRestart ? 'info' : 'warning',
    subject: 'cluster',
    message: sentence(reason),
    advice: isRestart
      ? 'The broker is starting or stopping. Check again in a minute.'
      : 'Check the log of that broker. If it is running but not responding, check its advertise setting.',
  }))
  const clients = [
    ...about('client'),
    ...checkClients(
      reports.flatMap(report => report.clients),
      ofBrokers,
    ),
  ]
  return ordered([
    ...(cluster.length > 0
      ? [...about('cluster'), ...cluster]
      : orFine(about('cluster'), ok('cluster.health', 'cluster', 'All brokers are ready.'))),
    ...checkSettings(parts.broker.journal.state),
    ...checkLevel(parts.broker.journal.state),
    ...store,
    ...about('store'),
    ...about('address'),
    ...orFine(about('security'), ok('security.settings', 'security', 'No port allows unprotected remote access to records.')),
    ...orFine(about('table'), ok('table.lag', 'tables', 'No table is overdue for a flush.')),
    ...transactions,
    ...about('duty'),
    ...about('group'),
    ...formats,
    ...credentials,
    ...(await catalogFindings(context)),
    ...(await derivedFindings(context)),
    ...ownerFindings(context),
    ...checkLinks(parts.broker.journal.state.links.size === 0 ? [] : await linkStatuses(context)),
    ...orFine(clients, ok('client.usage', 'clients', 'No inefficient client behavior was detected in the last ten minutes.')),
  ])
}

async function derivedFindings(context: BrokerContext): Promise<Finding[]> {
  const topics = await visibleDerived(context)
  const problems = await problemsOf(topics, context)
  const findings = topics.flatMap(({ id, name, derivation }): Finding[] => {
    const [state, problem] = [derivation!.state, problems.get(id)]
    if (state === 'running' && problem === undefined) return []
    const message = sentence(
      `The derived topic ${state === 'paused' ? 'is paused' : `${state === 'stopped' ? 'has stopped' : 'is stalled'}: ${problem}`}`,
    )
    const severity = state === 'stopped' ? 'error' : 'warning'
    return [{ id: 'derived.topic', severity, subject: `topic ${name}`, message, advice: `See bayou derive status ${name}.` }]
  })
  return topics.length === 0 ? [] : orFine(findings, ok('derived.topic', 'derived topics', 'All derived topics are running.'))
}

async function catalogFindings({ parts: { broker }, caller }: BrokerContext): Promise<Finding[]> {
  const whyNot = whyNotPublished(broker.config)
  const left = [...broker.topics.all()].filter(topic => whyNot(topic) !== null)
  return (await caller.visible(left, ({ name }) => onTopic('DESCRIBE', name))).map(topic => ({
    id: 'catalog.topic',
    severity: 'info',
    subject: `topic ${topic.name}`,
    message: sentence(`The topic matches catalog.topics, but is not published: ${whyNot(topic)!.reason}`),
    advice: whyNot(topic)!.hint ?? null,
  }))
}
