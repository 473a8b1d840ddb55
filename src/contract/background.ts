/** The route for the work that no client waits for, and that an operator must watch: backups, erasures and maintenance. */
import { z } from 'zod'
import { finding } from './cluster.ts'
import { nothing } from './route.ts'
import type { Routes } from './route.ts'

const backup = z.object({
  state: z
    .enum(['ok', 'pending', 'overdue', 'failing', 'unscheduled', 'unknown'])
    .describe(
      '`pending`: the first backup has not completed yet. `overdue`: no backup has completed for two intervals plus ten minutes. `failing`: the last attempt ' +
        'failed. `unscheduled`: backup.target is not set on the first coordinator, the broker that runs backups. `unknown`: that broker does not respond, or has not read the object store yet.',
    ),
  startedAt: z
    .number()
    .nullable()
    .describe(
      'Start time of the last completed backup, in Unix milliseconds. If backups are scheduled, only those in backup.target are considered.',
    ),
  ageSeconds: z.number().nullable(),
  intervalSeconds: z.number().nullable(),
  target: z.string().nullable().describe('The backup destination. Null if there is none, or if the caller may not call GET /duties.'),
  error: z
    .string()
    .nullable()
    .describe(
      'Why backups fail, or why the object store cannot be read. Null if there is no error, or if the caller may not call GET /duties.',
    ),
})
export type BackupStatus = z.infer<typeof backup>

const erasure = z.object({
  id: z.string(),
  topic: z.string().nullable().describe('The topic name. Null once the topic is purged.'),
  step: z.enum(['rows', 'history', 'lanes']),
  stepSeconds: z.number().describe('Seconds since the current step started.'),
  waitsFor: z.string().nullable().describe('What the current step is waiting for.'),
})
export type ErasureUnderWay = z.infer<typeof erasure>

const maintenance = z
  .object({
    tables: z
      .int()
      .describe('Number of tables with a maintenance task that is due but not finished. Each shard of a split topic counts as one table.'),
    lagSeconds: z.number().describe('Age of the oldest pending maintenance task, in seconds.'),
    isLate: z.boolean().describe('Whether `lagSeconds` exceeds 15 minutes.'),
    brokerId: z.int().nullable().describe('The broker with the oldest pending task.'),
    topic: z.string().nullable().describe('The topic of the oldest pending task, if the caller may describe it.'),
  })
  .describe('Pending table maintenance, such as file merges, deletions and checkpoints, across all brokers that respond.')

const backgroundWork = z.object({
  backup,
  erasures: z.array(erasure).describe('Erasures in progress that the caller may list.'),
  maintenance,
  duties: z
    .array(finding)
    .describe('Other background tasks that fail repeatedly or have been waiting for a long time, if the caller may call GET /duties.'),
  hidden: z
    .object({ erasures: z.int(), duties: z.int() })
    .describe('Number of erasures and background tasks that the caller may not list.'),
  unanswered: z.array(z.int()).describe('Ids of brokers whose tasks are missing from the response, because they did not respond.'),
})
export type BackgroundWork = z.infer<typeof backgroundWork>

export const backgroundRoutes = {
  'GET /background-work': {
    id: 'describeBackgroundWork',
    summary: 'Get the backup status, erasures in progress and pending maintenance; requires DESCRIBE on the cluster',
    exposes: 'view',
    input: nothing,
    output: backgroundWork,
  },
} as const satisfies Routes
