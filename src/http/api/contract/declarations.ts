/** The route that applies a file of declarations. */
import { z } from 'zod'
import type { Routes } from './route.ts'

const difference = z.object({
  kind: z.enum(['topic', 'schema', 'derived', 'quota', 'acls']),
  name: z.string().describe('Empty for the ACLs, which count as one entry.'),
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
    summary: 'Compare a file of declarations with the cluster, and apply the differences unless one has a problem',
    exposes: 'change',
    input: z.strictObject({ text: z.string().describe('The file, in YAML or JSON; at most 2 MiB.'), dryRun: z.boolean().default(false) }),
    output: z.object({
      differences: z.array(difference),
      unchanged: z.int().describe('The number of entries without a difference.'),
      notes: z
        .array(z.string())
        .optional()
        .describe('What stays although the file lacks it, and ACLs that are taken literally. Brokers before 0.7.0 send none.'),
    }),
  },
} as const satisfies Routes
