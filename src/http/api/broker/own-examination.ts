/** Runs the doctor's checks for a client of its Unix socket, to which neither `http.api` nor ACLs apply. */
import { LocalConnection } from '../../../calls/local-connection.ts'
import type { Finding } from '../../../doctor/finding.ts'
import type { Examination } from '../../../doctor/socket.ts'
import { peerBroker } from '../../../security/principal.ts'
import { uncounted } from '../../../callers/holdings.ts'
import { topicOperations } from '../kafka/topics.ts'
import { ownCaller, unrestrictedUser } from '../../../callers/own-callers.ts'
import { contextOf } from './context.ts'
import { findingsOf } from './doctor.ts'
import type { AdminParts } from './parts.ts'

const partlySampled: Finding = {
  id: 'table.samples',
  severity: 'info',
  subject: 'tables',
  message: 'Message formats were checked only for the topics that this broker leads, because no super user is configured.',
  advice: 'Run bayou doctor on each broker host, or as a user who is authorized to read the topics.',
}

export async function examine(parts: AdminParts): Promise<Examination> {
  // The checks sample messages, and only the fetches of users are forwarded to other leaders.
  const user = unrestrictedUser(parts.broker.config)
  const caller = ownCaller(parts.broker, user ?? peerBroker, { api: 'Doctor', route: 'socket' })
  const kafka = new LocalConnection(parts, caller)
  try {
    const context = contextOf(parts, caller, kafka, uncounted)
    const findings = await findingsOf(context)
    if (parts.storeMonitor.hasHalted) return { findings, brokers: [] }
    const { brokers } = await topicOperations['GET /brokers']({}, context)
    return { findings: user === null && brokers.length > 1 ? [...findings, partlySampled] : findings, brokers }
  } finally {
    kafka.end()
  }
}
