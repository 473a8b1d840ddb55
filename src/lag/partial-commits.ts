/** Describes a group that has commits in only some partitions of a topic, for the doctor and the command line. */

const LISTED_MAX = 10

/** `uncommitted` are the partitions without a commit. */
export function partialCommits(topic: string, uncommitted: readonly number[]): { message: string; advice: string } {
  return {
    message:
      `The group has committed offsets for ${topic}, but not for ${partitionsText(uncommitted)}. ` +
      'With the default settings of kafkajs and other clients, a restart skips any records that arrive in such a partition while no consumer is running.',
    advice:
      'To avoid missing records, subscribe with fromBeginning: true, or set auto.offset.reset=earliest. If the consumers already do this, no action is needed.',
  }
}

export function partitionsText(partitions: readonly number[]): string {
  const more = partitions.length - LISTED_MAX
  return `partition${partitions.length === 1 ? '' : 's'} ${partitions.slice(0, LISTED_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}
