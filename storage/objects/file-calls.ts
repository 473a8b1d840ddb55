/** The calls of the file system that the directory store makes, as promises. */
import * as fs from 'node:fs'
import { promisify } from 'node:util'

export const open = promisify(fs.open)
export const close = promisify(fs.close)
export const fstat = promisify(fs.fstat)
export const lstat = promisify(fs.lstat)
export const stat = promisify(fs.stat)
export const link = promisify(fs.link)
export const rename = promisify(fs.rename)
export const unlink = promisify(fs.unlink)
export const rmdir = promisify(fs.rmdir)
export const mkdir = promisify(fs.mkdir)
export const readdir = promisify(fs.readdir)
export const fsync = promisify(fs.fsync)
export const fdatasync = promisify(fs.fdatasync)

/** Tells a folder from a later one at the same path. Inode numbers are reused at once, so the time of creation is part of it. */
export function identityOf(info: fs.Stats): string {
  return `${info.ino}:${info.birthtimeMs}`
}

export async function writeFully(fd: number, body: readonly Uint8Array[], position?: number): Promise<void> {
  let chunks = body.filter(chunk => chunk.byteLength > 0)
  while (chunks.length > 0) {
    let written = await writev(fd, chunks, position)
    if (position !== undefined) position += written
    let done = 0
    while (done < chunks.length && written >= (chunks[done] as Uint8Array).byteLength) {
      written -= (chunks[done] as Uint8Array).byteLength
      done++
    }
    chunks = chunks.slice(done)
    if (written > 0) chunks[0] = (chunks[0] as Uint8Array).subarray(written)
  }
}

function writev(fd: number, chunks: readonly Uint8Array[], position: number | undefined): Promise<number> {
  return new Promise((done, fail) => {
    fs.writev(fd, chunks, position ?? null, (error, written) => (error === null ? done(written) : fail(error)))
  })
}

export async function readFully(fd: number, into: Uint8Array, position: number): Promise<number> {
  let filled = 0
  while (filled < into.byteLength) {
    const count = await readSome(fd, into, filled, position + filled)
    if (count === 0) break
    filled += count
  }
  return filled
}

function readSome(fd: number, into: Uint8Array, offset: number, position: number): Promise<number> {
  return new Promise((done, fail) => {
    fs.read(fd, into, offset, into.byteLength - offset, position, (error, count) => (error === null ? done(count) : fail(error)))
  })
}

export function codeOf(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : undefined
}

/** True if nothing exists at the path: a name is missing, or a file stands in the place of a parent folder. */
export function isAbsent(error: unknown): boolean {
  const code = codeOf(error)
  return code === 'ENOENT' || code === 'ENOTDIR'
}

export async function orNull<T>(promise: Promise<T>): Promise<T | null> {
  try {
    return await promise
  } catch (error) {
    if (isAbsent(error)) return null
    throw error
  }
}

export async function isFolder(path: string): Promise<boolean> {
  return (await orNull(stat(path)))?.isDirectory() === true
}
