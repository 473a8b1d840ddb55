/** Writes a ConfigMap or a Secret as the kubelet does: each file links into `..data`, a link that is swapped for one to a new folder. */
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'

export function writeVolume(folder: string, files: Readonly<Record<string, string | Buffer>>): void {
  mkdirSync(folder, { recursive: true })
  const before = readdirSync(folder).filter(name => name !== '..data')
  const links = before.filter(name => !name.startsWith('..'))
  const entries = Object.entries(files)
  const isSame = ([name, content]: (typeof entries)[number]): boolean =>
    links.includes(name) && readFileSync(join(folder, name)).equals(Buffer.from(content))
  if (links.length === entries.length && entries.every(isSame)) return

  const data = mkdtempSync(join(folder, '..version_'))
  for (const [name, content] of entries) writeFileSync(join(data, name), content)
  symlinkSync(basename(data), join(folder, '..data_tmp'))
  renameSync(join(folder, '..data_tmp'), join(folder, '..data'))
  for (const [name] of entries) if (!links.includes(name)) symlinkSync(join('..data', name), join(folder, name))
  for (const name of before) if (!(name in files)) rmSync(join(folder, name), { recursive: true })
}
