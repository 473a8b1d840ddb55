/** The broker words its advice for the command line. The console has buttons for the same. */
import { sentence } from './format.ts'

const rewordings: readonly (readonly [RegExp, string])[] = [
  [/run:? bayou derive resume [\w.-]*[\w-](?![\w.-]* --)/gi, 'resume it'],
  [/with bayou derive alter(?: [\w.-]*[\w-])?(?: 'QUERY')?/g, 'with “Edit query”'],
  [/(?:run:? )?bayou topics alter (\S+) --config (\S*[^\s.,])/gi, 'set $2 in the configs of $1'],
  [/\bSee bayou (?:derive status|derive errors|table) ([\w.-]*[\w-])/g, 'See the page of $1'],
]
const command = /(?:^|\s)--[a-z]|\bbayou derive /

function sentencesOf(text: string): string[] {
  return text.split(/(?<=\.) (?=[A-Z]|bayou )/).map(part => {
    const reworded = rewordings.reduce((result, [old, words]) => result.replace(old, words), part)
    return /^[A-Z]/.test(part) ? reworded[0]!.toUpperCase() + reworded.slice(1) : reworded
  })
}

/** Rewords advice, and leaves out the sentences that would still name a flag. */
export function adviceText(advice: string): string {
  return sentencesOf(advice)
    .filter(part => part !== '' && !command.test(part))
    .map(sentence)
    .join(' ')
}

/** As `adviceText`, for a text whose first sentence says what is wrong. That one always stays. */
export function warningText(warning: string): string {
  const [finding = '', ...advice] = sentencesOf(warning)
  return `${sentence(finding)} ${adviceText(advice.join(' '))}`.trimEnd()
}
