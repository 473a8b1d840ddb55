/**
 * The entry points of a broker's HTTP API: its routes, the handler for other brokers' report requests, and the checks for the doctor's
 * socket. All load the API's modules on first use, which keeps startup fast.
 */
import type { RequestOf, ResponseOf } from '../../../protocol/schema/api.ts'
import type { ApiHandler } from '../../api/common/services.ts'
import type { Examination } from '../../doctor/socket.ts'
import type { RegisteredHandler } from '../../server/dispatch.ts'
import { apiDialect } from '../gate/dialects.ts'
import type { Routes, Service } from '../gate/route.ts'
import type { AdminParts, BrokerParts } from './broker/parts.ts'
import { AskReport } from './broker/report-request.ts'
import { loadInSlices } from '../../runtime/load-in-slices.ts'

export class Admin implements Service {
  readonly dialect = apiDialect
  /** Null while the broker starts. */
  started: BrokerParts | null = null
  #parts: Promise<AdminParts> | null = null
  #routes: Promise<Routes> | null = null

  routes(): Promise<Routes> | null {
    const parts = this.parts()
    return parts && (this.#routes ??= parts.then(loadRoutes))
  }

  /** Null while the broker starts. */
  async examine(): Promise<Examination | null> {
    const parts = await this.parts()
    if (parts === null) return null
    await loadInSlices(parts.broker.env.clock, import.meta.url, './broker/own-examination.ts')
    return await (await import('./broker/own-examination.ts')).examine(parts)
  }

  /** Handles the AskReport requests of other brokers. */
  get reportHandler(): RegisteredHandler {
    const handler: ApiHandler<RequestOf<typeof AskReport>, ResponseOf<typeof AskReport>> = {
      api: AskReport,
      versions: [0, 0],
      handle: async ({ name, argument }) => {
        const parts = await this.parts()
        if (parts !== null) await loadInSlices(parts.broker.env.clock, import.meta.url, './broker/reports.ts')
        const report = parts === null ? null : await (await import('./broker/reports.ts')).ownReport(parts, name, argument)
        return { json: Buffer.from(JSON.stringify(report)) }
      },
    }
    return { ...handler, isForBrokers: true }
  }

  /** Null while the broker starts. */
  parts(): Promise<AdminParts> | null {
    const { started } = this
    return started && (this.#parts ??= loadParts(started))
  }
}

async function loadParts(started: BrokerParts): Promise<AdminParts> {
  await loadInSlices(started.broker.env.clock, import.meta.url, './broker/parts.ts')
  return (await import('./broker/parts.ts')).openParts(started)
}

async function loadRoutes(parts: AdminParts): Promise<Routes> {
  await loadInSlices(parts.broker.env.clock, import.meta.url, './broker/serve.ts')
  return (await import('./broker/serve.ts')).apiRoutes(parts)
}
