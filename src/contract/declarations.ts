/** The route that applies a file of declarations. */
import { z } from 'zod'
import type { Routes } from './route.ts'

const difference = z.object({
  kind: z.enum(['topic', 'schema', 'derived', 'view', 'quota', 'acls']),
  name: z.string().describe('Name of the declared resource. Empty for ACLs, which together form one entry.'),
  line: z.int(),
  isNew: z.boolean(),
  changes: z.array(z.string()),
  isApplied: z.boolean(),
  problem: z.string().nullable().describe('Why the entry cannot be applied.'),
  warnings: z.array(z.string()),
})
export type Difference = z.infer<typeof difference>

export const declarationRoutes = {
  'POST /declarations': {
    id: 'applyDeclarations',
    summary: 'Compare a declarations file with the cluster and apply the differences, unless any of them has a problem',
    exposes: 'change',
    input: z.strictObject({
      text: z.string().describe('Contents of the declarations file, in YAML or JSON. At most 2 MiB.'),
      dryRun: z.boolean().default(false),
    }),
    output: z.object({
      differences: z.array(difference),
      unchanged: z.int().describe('Number of entries that already match the cluster.'),
      notes: z
        .array(z.string())
        .describe(
          'Notes on what remains in the cluster although the file omits it, and on ACLs that are interpreted literally but were probably meant differently.',
        ),
    }),
  },
} as const satisfies Routes
