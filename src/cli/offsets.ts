/** `bayou offsets`: asks a running broker where the partitions of a topic end at a version of its table. */
import { Option } from 'commander'
import type { Command } from 'commander'
import { ApiError } from '../contract/api-error.ts'
import type { VersionOffsets } from '../http/http-source.ts'
import { addAlias } from './arguments.ts'
import type { Cli } from './host.ts'
import { addCommonOptions, inSession } from './session.ts'
import type { CommonOptions, SessionHost } from './session.ts'

interface OffsetsOptions extends CommonOptions {
  readonly version?: string
  readonly time?: string
  /** Lines of `topic,partition,offset`, as `kafka-consumer-groups.sh --reset-offsets --from-file` reads them. */
  readonly csv?: boolean
}

export function offsets(command: Command, cli: Cli): void {
  command
    .argument('<topic>', 'topic name')
    .option('--version <number>', 'table version (default: latest)')
    .addOption(
      new Option('--time <timestamp>', 'use the table version that was current at this time, such as 2026-12-01T00:00:00Z').conflicts(
        'version',
      ),
    )
    .addOption(new Option('--csv', 'print CSV for kafka-consumer-groups.sh --reset-offsets --from-file').conflicts('json'))
  addCommonOptions(addAlias(command, '--http <url>', 'url')).action(async (topic: string, options: OffsetsOptions) =>
    cli.exit(await printOffsets(topic, options, cli.host)),
  )
}

/** Prints the offsets and returns the exit code. The broker serves this HTTP route regardless of the setting `http.api`. */
function printOffsets(topic: string, options: OffsetsOptions, host: SessionHost): Promise<number> {
  const { version = 'latest', time, csv } = options
  const query = time === undefined ? `/${encodeURIComponent(version)}` : `?time=${encodeURIComponent(time)}`
  return inSession(host, options, async ({ api, show }) => {
    const response = await api.fetch(`/v1/topics/${encodeURIComponent(topic)}/versions${query}`)
    const answer = (await response.json().catch(() => null)) as (Partial<VersionOffsets> & { readonly error?: string }) | null
    const {
      endOffsets,
      timestampMs = 0,
      error = "the response is not from a Bayou broker; set --url or BAYOU_URL to a broker's HTTP address",
    } = answer ?? {}
    if (endOffsets === undefined) throw new ApiError(response.status, `HTTP_${response.status}`, error)
    const title = `Version ${answer?.version} of ${topic} (${new Date(timestampMs).toISOString()}) has these end offsets (exclusive):\n`
    const lines = endOffsets.map((offset, partition) =>
      csv === true ? `${topic},${partition},${offset}\n` : `partition ${partition}: ${offset}\n`,
    )
    show({ topic, ...answer }, () => host.out((csv === true ? '' : title) + lines.join('')))
  })
}
