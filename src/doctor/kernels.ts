/** Reports a fault of the WebAssembly kernels (ADR 185). */
import type { Finding } from './finding.ts'

export function checkKernels(nodeId: number, fault: string | null): Finding[] {
  if (fault === null) return []
  const message = `Its fast code for typed columns was wrong (${fault}), and is off until a restart. Messages that it has stored or served before may be wrong.`
  const advice = 'Set table.kernels.enable=false on all brokers before the next restart, and report the fault.'
  return [{ id: 'table.kernels', severity: 'error', subject: `broker ${nodeId}`, message, advice }]
}
