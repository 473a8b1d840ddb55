import type { Api } from '../../protocol/schema/api.ts'

/** A request to encode, as a client sends it. */
export type RequestInputOf<A> = A extends Api<unknown, infer Input, unknown, never> ? Input : never
