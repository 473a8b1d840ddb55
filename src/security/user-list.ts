/** The setting `sasl.users`: a list of name:password, or the path of a file with it. */
import { TextError, readTextFile } from '../config/text-file.ts'
import type { Logger } from '../logging/logging.ts'
import { SecuritySettingError } from './setting-error.ts'

type Login = readonly [name: string, password: string]

const fileBytesMax = 16 * 1024 * 1024

/**
 * Each user has a line, in which a comma is part of the password; or a single line lists all users, separated by commas. Lines that begin
 * with # are comments. Throws SecuritySettingError, whose message quotes nothing of the list. `onDoubt` gets a warning for each line that
 * was probably meant otherwise.
 */
export function usersIn(
  setting: string,
  log: Pick<Logger, 'warn'>,
  mayBeEmpty = true,
  onDoubt?: (warning: string) => void,
): readonly Login[] {
  const isFile = isUsersFile(setting)
  const content = isFile ? fileOf(setting) : setting
  if (!mayBeEmpty && content.trim() === '')
    throw new SecuritySettingError('the file of sasl.users is empty; to remove all its users, leave a line that begins with #')
  const lines = content
    .split(/\r\n|\r|\n/)
    .map((text, index) => ({ text: text.trim(), where: `line ${index + 1} of sasl.users` }))
    .filter(({ text }) => text !== '' && !text.startsWith('#'))
  const checked = (logins: readonly Login[], where: string): readonly Login[] => {
    if (logins.some(([name, password]) => /\s$/.test(name) || /^\s/.test(password)))
      onDoubt?.(`${where} has a blank beside its colon, which counts as a part of the name or the password`)
    return logins
  }
  return lines.flatMap(({ text, where }) => {
    const list = text.includes(',') ? listIn(text) : null
    if (list !== null && list.length > 1 && lines.length === 1 && isClearList(text, list[0]![0])) {
      const message = 'the file of sasl.users has one line with commas: it counts as several users, not as a password with a comma'
      if (isFile) log.warn({ users: list.length }, message)
      return checked(list, where)
    }
    if (list !== null || (text.includes(',') && !isFile && lines.length === 1)) {
      throw new SecuritySettingError(
        `${where} has a comma that may separate users or be part of a password: put each user on a line of its own, or use "bayou users add" for this password`,
      )
    }
    const login = loginIn(text)
    if (login === null) throw new SecuritySettingError(`${where} is not name:password`)
    return checked([login], where)
  })
}

export function isUsersFile(setting: string): boolean {
  return /^[^:,\n]+$/.test(setting)
}

/** Returns null unless everything between the commas is name:password. */
function listIn(line: string): readonly Login[] | null {
  const logins = line.split(',').flatMap(item => (item.trim() === '' ? [] : [loginIn(item.trim())]))
  return logins.every(login => login !== null) ? logins : null
}

/** Whether what follows each comma looks like the name of a user rather than a piece of a password. */
function isClearList(line: string, firstName: string): boolean {
  const isName = (name: string): boolean =>
    /^(\p{L}[\p{L}\p{N}._@/-]{2,}|[a-z][a-z\d])$/u.test(name) || (/^[\p{L}\p{N}._-]+$/u.test(name) && name.length >= firstName.length)
  const [, ...items] = line.split(',')
  return items.every(item => /^(\s|$)/.test(item) || isName(item.slice(0, item.indexOf(':'))))
}

function loginIn(text: string): Login | null {
  const [, name, password] = /^([^:#,][^:,]*):(.+)$/s.exec(text) ?? []
  return name === undefined || password === undefined ? null : [name, password]
}

function fileOf(path: string): string {
  try {
    return readTextFile(path, fileBytesMax)
  } catch (error) {
    // The setting may be a password by mistake, so the error message does not quote it.
    const reason = error instanceof TextError ? error.message : (error as { code?: string }).code
    throw new SecuritySettingError(`sasl.users is neither a list of name:password nor a file that can be read (${reason})`)
  }
}
