// ApiVersions (18), v0–5.
// The APIs and versions come from the registry, so only what is implemented is advertised. The dispatcher answers a version beyond v5 in v0
// with UNSUPPORTED_VERSION (KIP-511). A client that expects another cluster or node at this address is told to bootstrap again (KIP-1242).
// The features (KIP-584) are those of src/api/common/features.ts. Their epoch is the version of the journal. Clients
// below v4 refuse supported features whose lowest level is 0, so these are left out for them. The telemetry APIs (KIP-714) are advertised
// as soon as a client-metrics subscription exists. The links of other clusters also find FollowErasures.
import { KafkaError } from '../../protocol/errors.ts'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import type { ApiVersionsRequest, ApiVersionsResponse } from '../../protocol/messages/18-api-versions.ts'
import { GetTelemetrySubscriptions } from '../../protocol/messages/71-get-telemetry-subscriptions.ts'
import { PushTelemetry } from '../../protocol/messages/72-push-telemetry.ts'
import { featuresAt } from './common/features.ts'
import { LINK_CLIENT_PREFIX } from '../link/erasures/follow-erasures.ts'
import { followErasures } from './own/follow-erasures.ts'
import type { ApiHandler } from './common/services.ts'

/** Valid names and versions of client software (KIP-511). */
const SOFTWARE = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/
const SOFTWARE_SINCE = 3
const LEVEL_ZERO_SINCE = 4
/** Clients that see these APIs ask at once what to push, and librdkafka logs an instance id for each connection. */
const telemetryKeys: ReadonlySet<number> = new Set([GetTelemetrySubscriptions.key, PushTelemetry.key])

export const apiVersions: ApiHandler<ApiVersionsRequest, ApiVersionsResponse> = {
  api: ApiVersions,
  versions: [0, 5],

  handle(request, broker, context) {
    if (context.apiVersion >= SOFTWARE_SINCE) {
      const { clientSoftwareName: name, clientSoftwareVersion: version } = request
      if (!SOFTWARE.test(name) || !SOFTWARE.test(version)) return { errorCode: KafkaError.INVALID_REQUEST, apiKeys: [] }
      context.clientSoftware.name = name
      context.clientSoftware.version = version
    }
    const { clusterId, nodeId } = request
    if ((clusterId === null) !== (nodeId === -1)) return { errorCode: KafkaError.INVALID_REQUEST, apiKeys: [] }
    if (clusterId !== null && (clusterId !== broker.clusterId || nodeId !== broker.node.id))
      return { errorCode: KafkaError.REBOOTSTRAP_REQUIRED, apiKeys: [] }
    const { level, version } = broker.journal.state
    const features = featuresAt(level)
    const supported = features.filter(({ min }) => min > 0 || context.apiVersion >= LEVEL_ZERO_SINCE)
    const advertised = broker.telemetry.hasSubscriptions
      ? broker.handlers
      : broker.handlers.filter(({ api }) => !telemetryKeys.has(api.key))
    return {
      supportedFeatures: supported.map(({ name, min, max }) => ({ name, minVersion: min, maxVersion: max })),
      finalizedFeaturesEpoch: version,
      finalizedFeatures: features.map(({ name, finalized }) => ({ name, maxVersionLevel: finalized, minVersionLevel: finalized })),
      apiKeys: [...advertised, ...(context.clientId?.startsWith(LINK_CLIENT_PREFIX) === true ? [followErasures] : [])].map(
        ({ api, versions: [first, last] }) => ({
          apiKey: api.key,
          minVersion: first,
          maxVersion: last,
        }),
      ),
    }
  },

  onError: (_request, errorCode) => ({ errorCode, apiKeys: [] }),
}
