/** Keeps the names of ancestors and descendants from callers who may not describe them. */
import { onTopic } from '../callers/caller.ts'
import type { Caller } from '../callers/caller.ts'

export const HIDDEN = '(hidden)'

/** Returns a function that replaces those of the names. It works on finished texts, because reasons for a stop and receipts are stored so. */
export function hidingTopics(names: readonly string[], caller: Caller): (text: string) => string {
  const hidden = new Set(names.filter(name => !caller.may(onTopic('DESCRIBE', name))))
  const shown = (word: string): string =>
    hidden.has(word) ? HIDDEN : word.endsWith('.') && hidden.has(word.slice(0, -1)) ? `${HIDDEN}.` : word
  return text => text.replaceAll(/[\w.-]+/g, shown)
}
