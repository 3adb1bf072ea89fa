/** Constructs the handlers of Kafka's requests from the parts that the other `wire-` files return. */

import type { ApiHandler } from "../api/handler.ts";
import { createApiHandlers } from "../api/served-apis.ts";
import type { LagSources } from "../api/services.ts";
import type { StatsSources } from "../api/stats/stats-sources.ts";
import { readClientMetricsSubscription } from "../config/client-metrics-settings.ts";
import { FetchInterval } from "../flow/fetch-interval.ts";
import type { LinkServices } from "../link/link-services.ts";
import type { FetchWaiters } from "../partition/waiters/fetch-waiters.ts";
import { decompress as decompressBytes } from "../protocol/compression.ts";
import { ConfigResourceType } from "../protocol/config-resource.ts";
import type { RegistryPort } from "../registry/registry.ts";
import { ClientMetrics } from "../telemetry/clients/client-metrics.ts";
import type { Relay } from "../zones/relay.ts";
import type { ServingParts } from "./parts.ts";
import type { Services } from "./services.ts";
import type { TablePorts } from "./tables/wire-tables.ts";
import type { Cluster } from "./wire-cluster.ts";
import type { Coordinators } from "./wire-coordinators.ts";
import type { Security } from "./wire-security.ts";

export interface HandlerInputs extends ServingParts {
  readonly cluster: Cluster;
  readonly security: Security;
  readonly coordinators: Coordinators;
  readonly registry: RegistryPort;
  readonly waiters: FetchWaiters;
  readonly relay: Relay | undefined;
  readonly stats: StatsSources | undefined;
  readonly lag: LagSources | undefined;
  readonly links: LinkServices;
  readonly tables: TablePorts;
}

export function wireHandlers(inputs: HandlerInputs, services: Services): readonly ApiHandler[] {
  const { config, world, metadata, owned, cluster, security, coordinators, waiters, decompress } = inputs;
  const { clock, random, logger, metrics, storeUsage, crc32c, blockCodecs } = world;
  const { storage, partitions, topicRules } = owned;
  const { authorizer, credentials, tokens, quotas } = security;
  const { groups, transactions, gate, markers } = coordinators;
  const { applications } = inputs.server;
  applications.topics = { metadata, topicRules };
  applications.forcedAborts = transactions.forcedAborts;
  applications.findDeparture = (groupId, memberId) => groups.history.findDeparture(groupId, memberId);
  const draining = new AbortController();
  services.add("begun", { close: () => draining.abort() });
  return createApiHandlers({
    config,
    metadata,
    ranges: metadata.committedRanges,
    admin: cluster.admin,
    fencing: inputs.fencing,
    storage,
    partitions,
    topicRules,
    waiters,
    fetchInterval: new FetchInterval(world),
    authorizer,
    credentials,
    tokens,
    quotas,
    tenants: inputs.tenants,
    tenantGuard: security.tenantGuard,
    clientState: inputs.clientState,
    zoneTraffic: inputs.traffic,
    addresses: inputs.relay?.addresses,
    reportRelayCosts: inputs.relay?.reportCosts.bind(inputs.relay),
    applications,
    stats: inputs.stats,
    lag: inputs.lag,
    registry: inputs.registry,
    startChecker: (listener) => world.startChecker(listener),
    readReportPart: async (part) => (await import("./bug-report/read-report-part.ts")).readReportPart(config, world, part),
    links: inputs.links,
    tables: inputs.tables.commands,
    groups,
    transactions,
    gate,
    markers,
    shareCoordinator: coordinators.shareCoordinator,
    shares: coordinators.shares,
    decompress,
    blockCodecs,
    crc32c,
    clock,
    random,
    logger,
    logLevel: inputs.logLevel,
    draining: draining.signal,
    profiler: world.profiler,
    metrics,
    storeUsage,
    clientMetrics: config.getBoolean("client.metrics.enable") ? receiveClientMetrics(inputs) : undefined,
  });
}

function receiveClientMetrics({ config, world, metadata }: HandlerInputs): ClientMetrics {
  const { clock, metrics, crc32c, blockCodecs } = world;
  const { CLIENT_METRICS } = ConfigResourceType;
  return new ClientMetrics({
    clock,
    metrics,
    crc32c,
    maxBytes: config.getNumber("telemetry.max.bytes"),
    decompress: (codec, bytes, maxBytes) => decompressBytes(codec, bytes, maxBytes, blockCodecs),
    subscriptions: {
      getToken: () => metadata.image.getConfigsToken(CLIENT_METRICS),
      list: () =>
        Array.from(metadata.image.configuredResources(CLIENT_METRICS), (name) =>
          readClientMetricsSubscription(metadata.image.getConfigs(CLIENT_METRICS, name)),
        ),
    },
  });
}
