/** The walks of all pages. */
import { walks as clients } from './walks/clients.ts'
import { walks as data } from './walks/data.ts'
import { walks as firstSteps } from './walks/first-steps.ts'
import { walks as minio } from './walks/minio.ts'
import { walks as operations } from './walks/operations.ts'
import { walks as tables } from './walks/tables.ts'
import type { Walks } from './walks/walk.ts'

export const walks: Walks = { ...firstSteps, ...minio, ...clients, ...data, ...operations, ...tables }

/** A new user follows these pages one after the other, so one reader does: in one folder, and on the store that the first page leaves. */
export const inARow: readonly string[] = ['README.md', 'docs/GETTING-STARTED.md', 'docs/MINIO.md', 'docs/CLUSTERS.md']
