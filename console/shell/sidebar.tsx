import {
  Cable,
  FileBraces,
  Gauge,
  Layers,
  LayoutDashboard,
  Lock,
  LogOut,
  Moon,
  Server,
  ShieldCheck,
  SquareTerminal,
  Sun,
  UserRound,
  Waypoints,
} from 'lucide-react'
import { useState, useSyncExternalStore } from 'react'
import type { ReactNode } from 'react'
import { queries } from '../lib/api.ts'
import { signOut } from '../lib/credentials.ts'
import { href, useRoute } from '../lib/router.ts'
import { useSession } from '../lib/session.ts'

const sections = {
  Cluster: [
    ['', 'Overview', LayoutDashboard],
    ['topics', 'Topics', Layers],
    ['sql', 'SQL', SquareTerminal],
    ['schemas', 'Schemas', FileBraces],
    ['groups', 'Groups', Waypoints],
    ['links', 'Links', Cable],
    ['brokers', 'Brokers', Server],
  ],
  Access: [
    ['users', 'Users', UserRound],
    ['acls', 'ACLs', ShieldCheck],
    ['quotas', 'Quotas', Gauge],
  ],
} as const

export function Sidebar({ onSkip }: { onSkip: () => void }): ReactNode {
  const [current] = useRoute().path
  const { authentication, principal, version, mayChange, hint } = useSession()
  return (
    <header className="sidebar">
      <button type="button" className="button skip" onClick={onSkip}>
        Skip to content
      </button>
      <a className="brand" href="#/">
        <img src="console/icon.svg" alt="" width={28} height={28} />
        Bayou
      </a>
      <nav aria-label="Main">
        {Object.entries(sections).map(([title, links]) => (
          <div key={title}>
            <p>{title}</p>
            {links.map(([path, label, Icon]) => (
              <a key={path} href={href([path])} aria-current={path === current ? 'page' : undefined}>
                <Icon /> {label}
              </a>
            ))}
          </div>
        ))}
      </nav>
      <div className="sidebar-foot">
        <div className="identity">
          {(authentication === 'basic' || authentication === 'oauth') && (
            <strong title={principal}>{principal.replace(/^User:/, '')}</strong>
          )}
          {!mayChange && (
            <strong title={hint ?? undefined}>
              <Lock /> Read-only
            </strong>
          )}
          <span>Version {version}</span>
        </div>
        <ThemeButton />
        {authentication !== 'none' && (
          <button type="button" className="button icon" aria-label="Sign out" title="Sign out" onClick={leave}>
            <LogOut />
          </button>
        )}
      </div>
    </header>
  )
}

/** After a failure, the page for the sign-in says what has failed. */
function leave(): void {
  signOut().catch(() => queries.resetQueries())
}

const themeKey = 'bayou.theme'
const prefersDark = matchMedia('(prefers-color-scheme: dark)')
document.documentElement.dataset['theme'] = localStorage.getItem(themeKey) ?? ''

function onSystemChange(listener: () => void): () => void {
  prefersDark.addEventListener('change', listener)
  return () => prefersDark.removeEventListener('change', listener)
}

/** Choosing the theme of the system means following the system again. */
function ThemeButton(): ReactNode {
  const [chosen, setChosen] = useState(localStorage.getItem(themeKey))
  const system = useSyncExternalStore(onSystemChange, () => (prefersDark.matches ? 'dark' : 'light'))
  const other = (chosen || system) === 'dark' ? 'light' : 'dark'
  const toggle = (): void => {
    const next = other === system ? '' : other
    localStorage.setItem(themeKey, next)
    document.documentElement.dataset['theme'] = next
    setChosen(next)
  }
  return (
    <button type="button" className="button icon" aria-label={`Use the ${other} theme`} title={`Use the ${other} theme`} onClick={toggle}>
      {other === 'dark' ? <Moon /> : <Sun />}
    </button>
  )
}
