/** What applying needs of the HTTP API, which supplies it: declarations change the cluster by the same operations as commands do. */
import type { Checked, Output } from '../contract/routes.ts'
import type { DeriveContext } from '../derive/admin/context.ts'
import type { ViewHost } from '../views/host.ts'

export type AppliedRoute =
  | 'POST /acls'
  | 'PATCH /quotas'
  | 'POST /derived-topics'
  | 'POST /derived-topic-trials'
  | 'PATCH /derived-topics/:topic'
  | 'POST /views'
  | 'PATCH /views/:view'

export interface ApplyContext extends DeriveContext {
  /** Does not check the rule of the route, so the planner must require the rights. */
  run<Key extends AppliedRoute>(key: Key, input: Checked<Key>): Promise<Output<Key>>
  /** Runs `work` with the newest definitions of views. Throws ApiError. */
  withViews<T>(work: (host: ViewHost) => Promise<T>): Promise<T>
}
