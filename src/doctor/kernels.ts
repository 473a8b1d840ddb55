/** Reports a fault of the WebAssembly kernels (ADR 185). */
import type { Finding } from './finding.ts'

export function checkKernels(nodeId: number, fault: string | null): Finding[] {
  if (fault === null) return []
  const message = `The optimized WebAssembly code for typed columns produced a wrong result (${fault}), and is disabled until the broker restarts. Messages that this broker stored or served earlier may be corrupted.`
  const advice = 'Set table.kernels.enable=false on all brokers before the next restart, and report this as a bug.'
  return [{ id: 'table.kernels', severity: 'error', subject: `broker ${nodeId}`, message, advice }]
}
