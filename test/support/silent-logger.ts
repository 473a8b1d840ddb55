import { pino } from 'pino'
import type { Logger } from '../../src/logging/logging.ts'

export function silentLogger(): Logger {
  return pino({ level: 'silent' })
}
