/** Prints settings: `bayou config` and `bayou config --json`. */
import { printable } from './printable.ts'
import { settingNames, settingOf } from './settings.ts'
import type { LoadedConfig } from './load.ts'
import type { SettingName } from './settings.ts'

/** An aligned table: name, value, default, origin, help. */
export function configTable({ config, origins }: LoadedConfig): string {
  const rows = settingNames.map(name =>
    [name, shown(name, config[name]), defaultText(name), origins[name], settingOf(name).doc].map(printable),
  )
  const header = ['NAME', 'VALUE', 'DEFAULT', 'ORIGIN', 'HELP']
  const widths = header.map((title, column) => Math.max(title.length, ...rows.map(row => row[column]!.length)))
  return (
    [header, ...rows]
      .map(row =>
        row
          .map((cell, column) => cell.padEnd(widths[column]!))
          .join('  ')
          .trimEnd(),
      )
      .join('\n') + '\n'
  )
}

/** An array of `{name, value, default, origin, doc, allowed, type}`; values keep their JSON type. */
export function configJson({ config, origins }: LoadedConfig): string {
  const entries = settingNames.map(name => {
    const { default: fallback, doc, allowed, type } = settingOf(name)
    return { name, value: jsonValue(name, config[name]), default: jsonValue(name, fallback), origin: origins[name], doc, allowed, type }
  })
  return `${JSON.stringify(entries, null, 2)}\n`
}

function jsonValue(name: SettingName, value: unknown): unknown {
  return typeof value === 'number' || typeof value === 'boolean' ? value : shown(name, value)
}

function shown(name: SettingName, value: unknown): string {
  const setting = settingOf(name)
  return setting.secret === true ? '***' : setting.format(value)
}

/** The default as text, or a blank if it is empty. */
export function defaultText(name: SettingName): string {
  return settingOf(name).format(settingOf(name).default) || ' '
}
