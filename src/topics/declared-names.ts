/** The names that this broker's declarations reserve, so that a client which comes first gets the same topic as one that comes later. */
import { KafkaError } from '../../protocol/errors.ts'
import { collisionKey } from '../../storage/journal/state.ts'
import type { TopicSpec } from './new-topic.ts'
import type { TopicDeclaration } from './topic-declarations.ts'
import { topicError } from './topic-outcome.ts'
import type { TopicError } from './topic-outcome.ts'

export class DeclaredNames {
  /** By collision key. */
  #declared = new Map<string, TopicDeclaration | { readonly name: string }>()

  /** The use of a `reserved` name creates nothing: it is that of a derived topic, or its declaration is in an invalid file. */
  set(ordinary: readonly TopicDeclaration[], reserved: readonly string[]): void {
    this.#declared = new Map([...reserved.map(name => ({ name })), ...ordinary].map(one => [collisionKey(one.name), one]))
  }

  /** Returns what the first use of a name creates in place of a topic with the defaults, or null if the name is not declared. */
  specByUse(name: string): TopicSpec | TopicError | null {
    const declaration = this.#declared.get(collisionKey(name))
    if (declaration === undefined) return null
    if (declaration.name !== name)
      return topicError(KafkaError.INVALID_TOPIC_EXCEPTION, `Topic '${name}' collides with the declared topic ${declaration.name}`)
    // Clients retry after this error, so they continue once the first coordinator has created the topic.
    if (!('configs' in declaration))
      return topicError(KafkaError.LEADER_NOT_AVAILABLE, `${name} is declared, and its declaration is not applied yet.`)
    return specOf(declaration)
  }
}

export function specOf({ name, partitions, configs }: TopicDeclaration): TopicSpec {
  return { name, partitions: partitions ?? -1, replicationFactor: -1, configs: new Map(Object.entries(configs)) }
}
