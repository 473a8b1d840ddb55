import { createContext, use } from 'react'
import type { Session } from '../../src/contract/cluster.ts'

export const SessionContext = createContext<Session | null>(null)

/** Views are shown only when there is a session. */
export function useSession(): Session {
  return use(SessionContext)!
}

/** Explains an empty list to a user from whom ACLs may hide its items. */
export function noAccessText({ principal }: Session, items: string): string {
  return `${principal.replace(/^User:/, '')} has no permission to see any ${items}, or there are none. An administrator can grant access with an ACL.`
}
