/** The versions of the two files, and what a broker may take from each. It shares no code with the product. */

export const TOPICS = ['t0', 't1', 't2', 't3']
export const DERIVED = 'copy'
export const DAY_MS = 86_400_000

export interface Topic {
  readonly name: string
  readonly partitions: number
  readonly configs: { readonly 'cleanup.policy': string; readonly 'retention.ms': string }
}

export interface Declared {
  readonly topics: readonly Topic[]
  readonly hasDerived: boolean
  readonly rate: number
  /** The users that have an ACL, and those that have a password. */
  readonly readers: readonly string[]
  readonly users: readonly string[]
}

export interface Version {
  readonly kind: string
  readonly texts: { readonly file: string; readonly users: string }
  /** Each is null if brokers must keep what they have. */
  readonly declared: Declared | null
  readonly readers: readonly string[] | null
  readonly users: readonly string[] | null
  readonly namesDerived: boolean | null
}

export type Below = (count: number) => number

const HEADER = '# Generated. Do not edit.\n'

export function drawDeclared(below: Below): Declared {
  const some = (names: readonly string[]): string[] => names.filter(() => below(2) === 0)
  const topics = [TOPICS[0]!, ...some(TOPICS.slice(1))].map(name => ({
    name,
    partitions: 1 + below(2),
    configs: {
      'cleanup.policy': ['compact', 'delete', 'compact,delete'][below(3)]!,
      'retention.ms': String([DAY_MS, 30 * DAY_MS, -1][below(3)]),
    },
  }))
  const people = ['ann', 'bob', 'cid']
  return { topics, hasDerived: below(2) === 0, rate: 1e6 + below(9), readers: some(people), users: ['root', ...some(people)] }
}

export function valid(declared: Declared): Version {
  const { topics, hasDerived, rate, readers, users } = declared
  const sections = {
    topics,
    derived: hasDerived ? [{ name: DERIVED, sql: `FROM ${TOPICS[0]}` }] : [],
    quotas: [{ user: 'ann', limits: { consumer_byte_rate: rate } }],
    acls: readers.map(user => `GROUP:LITERAL:g ALLOW READ * User:${user}`),
  }
  const file =
    HEADER +
    Object.entries(sections)
      .map(([name, entries]) => `${name}: ${JSON.stringify(entries)}\n`)
      .join('')
  return {
    kind: 'valid',
    texts: { file, users: users.map(user => `${user}:secret\n`).join('') },
    declared,
    readers,
    users,
    namesDerived: hasDerived,
  }
}

export function broken(declared: Declared, below: Below): Version {
  const whole = valid(declared)
  const { file, users } = whole.texts
  const unreadable = { declared: null, readers: null, users: null, namesDerived: null }
  const choices: Version[] = [
    { ...whole, kind: 'bad config', texts: { file: file.replace('"retention.ms":"', '$&x'), users }, declared: null },
    {
      kind: 'bad ACL',
      texts: { file: file.replace('acls: [', '$&"no ACL",'), users: `${users}nobody\n` },
      ...unreadable,
      namesDerived: whole.namesDerived,
    },
    { kind: 'only the header', texts: { file: HEADER, users: '' }, ...unreadable },
    { kind: 'half written', texts: { file: file.slice(0, file.indexOf('[') + 1 + below(90)), users: 'ro' }, ...unreadable },
  ]
  return choices[below(choices.length)]!
}
