/** The names that this broker's declarations reserve, so that a client which comes first gets the same topic as one that comes later. */
import { KafkaError } from '../../protocol/errors.ts'
import { collisionKey } from '../../storage/journal/state.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { TopicSpec } from './new-topic.ts'
import type { TopicDeclaration } from './topic-declarations.ts'
import { topicError } from './topic-outcome.ts'
import type { TopicError } from './topic-outcome.ts'

export class DeclaredNames {
  /** By collision key. */
  #declared = new Map<string, { readonly declaration: TopicDeclaration; readonly isDerived: boolean }>()

  set(ordinary: readonly TopicDeclaration[], derived: readonly TopicDeclaration[]): void {
    const entriesOf = (declarations: readonly TopicDeclaration[], isDerived: boolean) =>
      declarations.map(declaration => [collisionKey(declaration.name), { declaration, isDerived }] as const)
    this.#declared = new Map([...entriesOf(ordinary, false), ...entriesOf(derived, true)])
  }

  /** Returns what the first use of a name creates in place of a topic with the defaults, or null if the name is not declared. */
  specByUse(name: string, state: JournalState): TopicSpec | TopicError | null {
    const found = this.#declared.get(collisionKey(name))
    if (found === undefined) return null
    const { declaration, isDerived } = found
    if (declaration.name !== name)
      return topicError(KafkaError.INVALID_TOPIC_EXCEPTION, `Topic '${name}' collides with the declared topic ${declaration.name}`)
    // Clients retry after this error, so they continue once the first coordinator has created the topic.
    if (isDerived) return topicError(KafkaError.LEADER_NOT_AVAILABLE, `${name} is declared as a derived topic, which does not exist yet.`)
    return specOf(declaration, state)
  }
}

/** Returns the topic that a declaration creates. */
export function specOf({ name, partitions, configs }: TopicDeclaration, state: JournalState): TopicSpec | TopicError {
  // An empty topic would hide the deletion from consumers, and take the name that an undelete needs.
  if (state.softDeletedTopics.values().some(({ deletion }) => deletion.name === name)) {
    const advice = `Run "bayou topics undelete ${name}" or "bayou topics purge ${name}", or remove its declaration.`
    return topicError(KafkaError.UNKNOWN_TOPIC_OR_PARTITION, `${name} is deleted, and its records are kept. ${advice}`)
  }
  return { name, partitions: partitions ?? -1, replicationFactor: -1, configs: new Map(Object.entries(configs)) }
}
