/** Sentences about groups that the doctor, the command line and the console share. */
import type { ResetEffects } from './groups.ts'

const number = (count: number): string => count.toLocaleString('en-US')
const records = (count: number): string => `${number(count)} record${count === 1 ? '' : 's'}`

export function deletedUnreadText(count: number, topic?: string): { message: string; advice: string } {
  return {
    message: `${records(count)}${topic === undefined ? '' : ` of ${topic}`} ${count === 1 ? 'was' : 'were'} deleted before the group had read that far.`,
    advice:
      'Raise the retention of the topic if the group needs more time. By default, a consumer whose next record is deleted continues at the end, ' +
      'so reset a stopped group with bayou groups reset GROUP --to earliest.',
  }
}

export function effectsText({ repeated, skipped, isExact, older }: ResetEffects): string {
  const upTo = (count: number): string => (isExact || count === 0 ? '' : 'up to ')
  return `The group will reprocess ${upTo(repeated)}${records(repeated)} and skip ${upTo(skipped)}${number(skipped)}.${older === undefined ? '' : olderText(older)}`
}

function olderText({ records: count, isComplete }: NonNullable<ResetEffects['older']>): string {
  if (count === 0)
    return isComplete ? '' : ' Records that are older than that time may follow the new offsets, because not all were checked.'
  const some = `${isComplete ? '' : 'at least '}${records(count)}`
  return ` The timestamps are out of order, so it will also read ${some} from before that time. bayou copy selects an exact window of time.`
}
