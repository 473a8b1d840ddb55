/** The broker words its advice for the command line. The console has buttons for the same. */
import { sentence } from './format.ts'

const rewordings: readonly (readonly [RegExp, string])[] = [
  [/run:? bayou derive resume [\w.-]*[\w-](?![\w.-]* --)/gi, 'resume it'],
  [/with bayou derive alter(?: [\w.-]*[\w-])?(?: 'QUERY')?/g, 'with “Edit query”'],
  [/(?:run:? )?bayou topics alter (\S+) --config (\S*[^\s.,])/gi, 'set $2 in the configs of $1'],
  [/\bSee bayou (?:derive status|derive errors|table) ([\w.-]*[\w-])/g, 'See the page of $1'],
  [/(?:with|run) bayou groups reset GROUP --to earliest/g, 'to “Earliest” with “Reset offsets”'],
  [
    /run bayou groups reset GROUP --topic (\S+) --partition (\d+) --to (\d+)/g,
    'reset partition $2 of $1 to offset $3 with “Reset offsets”',
  ],
  [/ with bayou groups delete/g, ''],
  [/--force\b(?! \()/g, '“Force”'],
  [/--(topics|groups|applications)\b/g, '$1'],
  [/^docs\/CONFIG\.md lists the configs of topics/, 'The tab “Configs” of any topic lists the configs'],
  [/Not a number of type (?:INT|LONG|SHORT)/, 'it must be a whole number'],
  [/Not a number of type DOUBLE/, 'it must be a number'],
  // The broker names a field of its input, with the position in a list.
  [/(?<=^|; )(?:\w+\.)*([a-z]\w*)(?:\.\d+)?: (?=must |is (?:required|not valid))/g, 'the $1 '],
]
const command = /(?:^|\s)--[a-z]|\bbayou [a-z]+\b/

function sentencesOf(text: string): string[] {
  return text.split(/(?<=\.) (?=[A-Z]|bayou )/).map(part => {
    const reworded = rewordings.reduce((result, [old, words]) => result.replace(old, words), part)
    return /^[A-Z]/.test(part) ? reworded[0]!.toUpperCase() + reworded.slice(1) : reworded
  })
}

/** Rewords advice, and keeps the commands for which the console has no button. */
export function consoleText(advice: string): string {
  return sentencesOf(advice).join(' ')
}

/** Rewords advice, and leaves out the sentences that would still name a command or a flag. */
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
