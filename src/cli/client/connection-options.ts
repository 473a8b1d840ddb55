/**
 * Joins the connection options of the flags, the variables and a saved context. Both addresses come from one of these, so that a command
 * never mixes two clusters, and credentials never go to the address of another cluster.
 */
import { clientVariables } from '../../config/client-variables.ts'
import { usageError } from '../failure.ts'
import { contextNamed, readContexts } from './contexts.ts'
import type { Environment } from './contexts.ts'

type Name = keyof typeof clientVariables
export type TargetOptions = { readonly [N in Name]?: (N extends 'tls' ? boolean : string) | undefined }
/** `httpToken` counts only for the HTTP port. */
export type Connection = TargetOptions & { readonly httpToken?: string }

const names = [...Object.keys(clientVariables), 'httpToken'] as (keyof Connection)[]
const addresses = ['broker', 'url'] as const
const login = ['user', 'password', 'token', 'mechanism', 'httpToken'] as const

/** Returns the options in force, without those that are not set. Throws ApiError. */
export function connectionOf(options: TargetOptions, environment: Environment): Connection {
  const [flags, variables] = [without(options, []), variablesOf(environment)]
  const chooser = [flags, variables].find(source => hasAddress(source) || source.context !== undefined) ?? {}
  if (hasAddress(chooser) && chooser.context !== undefined)
    throw usageError(
      chooser === flags ? '--context cannot be used with --broker or --url' : 'BAYOU_CONTEXT cannot be set with BAYOU_BROKER or BAYOU_URL',
    )
  const cluster = hasAddress(chooser) ? chooser : savedOf(chooser.context, environment)
  const isOfOtherCluster = variables.context === undefined ? !isSameCluster(variables, cluster) : variables.context !== cluster.context
  // A password without a user is no credential of that cluster: it is meant for `--user`.
  const credentials = [
    ...login.filter(name => name !== 'password' || (variables.user ?? variables.context) !== undefined),
    'tlsCert',
    'tlsKey',
  ] as const
  // A context takes nothing from the variables of another cluster, which could turn its TLS off.
  const foreign = hasAddress(chooser) ? credentials : names
  const inherited = without(variables, ['context', ...addresses, ...(isOfOtherCluster ? foreign : [])])
  const namesOtherLogin = (flags.user ?? flags.token) !== undefined && (flags.user === undefined || flags.user !== cluster.user)
  const saved: Connection = hasAddress(chooser)
    ? { broker: chooser.broker, url: chooser.url }
    : without(cluster, namesOtherLogin ? login : [])
  // The login of a context counts as a whole. Only one without a secret takes the password of the variables.
  const hasLogin = (saved.user ?? saved.token) !== undefined
  const keepsPassword = saved.user !== undefined && saved.user === (inherited.user ?? saved.user)
  const replaced = hasLogin ? login.filter(name => name !== 'password' || !keepsPassword) : []
  // The TLS files of a context imply TLS, which no variable turns off.
  const hasTls = (saved.tlsCa ?? saved.tlsCert) !== undefined
  return without({ ...without(inherited, hasTls ? [...replaced, 'tls'] : replaced), ...saved, ...flags }, [])
}

/** Whether the variables or the current context say where the cluster is. */
export function namesCluster(environment: Environment): boolean {
  return hasAddress(connectionOf({}, environment))
}

function variablesOf(environment: Environment): Connection {
  const pairs = Object.entries({ ...clientVariables, httpToken: 'BAYOU_HTTP_TOKEN' })
  const { tls, ...texts } = Object.fromEntries(pairs.map(([name, variable]) => [name, environment[variable] || undefined]))
  if (tls !== undefined && !/^(true|false|1|0)$/i.test(tls)) throw usageError(`BAYOU_TLS is "${tls}": expected true or false`)
  return without({ ...texts, tls: tls === undefined ? undefined : /^(true|1)$/i.test(tls) }, [])
}

/** The context of this name, or else the current one. Empty if there is none. */
function savedOf(wanted: string | undefined, environment: Environment): Connection {
  const contexts = readContexts(environment)
  const context = wanted ?? contexts.current
  return context === null ? {} : without({ ...contextNamed(contexts, context), context }, [])
}

/** Variables without an address are meant for any cluster. An address of the other port must have the same host. */
function isSameCluster(variables: Connection, cluster: Connection): boolean {
  const placesIn = (text: string): string[] =>
    text.split(',').map(one =>
      one
        .trim()
        .replace(/^\w+:\/\/(.*@)?|\/+$/g, '')
        .toLowerCase(),
    )
  const hostOf = (place: string): string => place.replace(/(:\d+)?(\/.*)?$/, '')
  const known = placesIn(variables.broker ?? variables.url ?? '').map(hostOf)
  const isKnown = (kind: 'broker' | 'url', place: string): boolean =>
    variables[kind] === undefined ? known.includes(hostOf(place)) : placesIn(variables[kind]).includes(place)
  return (
    !hasAddress(variables) ||
    addresses.every(kind => cluster[kind] === undefined || placesIn(cluster[kind]).every(place => isKnown(kind, place)))
  )
}

function hasAddress({ broker, url }: Connection): boolean {
  return (broker ?? url) !== undefined
}

/** Also leaves out the options that are not set, and those of the command itself. */
function without(options: Connection, dropped: readonly (keyof Connection)[]): Connection {
  return Object.fromEntries(names.flatMap(name => (options[name] === undefined || dropped.includes(name) ? [] : [[name, options[name]]])))
}
