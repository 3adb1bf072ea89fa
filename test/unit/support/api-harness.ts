/** Handlers over fakes: a broker of one without sockets. */

import { Applications } from "../../../src/api/applications/applications.ts";
import type { ApiHandler, ConnectionView, RequestContext } from "../../../src/api/handler.ts";
import { encodeResponse, isListing, toPlainResponse } from "../../../src/api/listings/encoded-response.ts";
import { createApiHandlers } from "../../../src/api/served-apis.ts";
import type { ApiServices, Fencing } from "../../../src/api/services.ts";
import { makeTenantGuard } from "../../../src/api/tenants/broker-tenant-guard.ts";
import { POISON_BYTE } from "../../../src/base/buffer-pool.ts";
import { Trouble } from "../../../src/base/trouble.ts";
import type { Profiler } from "../../../src/base/work/profiler.ts";
import { readAuthorizerSettings } from "../../../src/config/security/authorizer-settings.ts";
import { GROUPS_TOPIC } from "../../../src/config/topics/topic-names.ts";
import type { ShareOwnersPort, ShareStatePort } from "../../../src/coordinator/share-state-port.ts";
import type { ClientStateLimits } from "../../../src/flow/client-state.ts";
import { FetchInterval } from "../../../src/flow/fetch-interval.ts";
import { GroupCoordinator } from "../../../src/group/group-coordinator.ts";
import type { MovePorts } from "../../../src/group/moves/group-moves.ts";
import type { Forwarder } from "../../../src/link/forward/forwarder.ts";
import { LINK_EFFECTS } from "../../../src/link/link-effects.ts";
import type { LinkServices } from "../../../src/link/link-services.ts";
import { StoreUsage } from "../../../src/objectstore/store-usage.ts";
import { Ownership } from "../../../src/partition/ownership.ts";
import { PartitionRegistry } from "../../../src/partition/partition-registry.ts";
import { TopicRulesCache } from "../../../src/partition/topic-rules.ts";
import type { TransactionGate, TransactionMarker } from "../../../src/partition/transaction-ports.ts";
import { FetchWaiters } from "../../../src/partition/waiters/fetch-waiters.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { ConfigResourceType } from "../../../src/protocol/config-resource.ts";
import { Reader } from "../../../src/protocol/reader.ts";
import { Writer } from "../../../src/protocol/writer.ts";
import { Registry } from "../../../src/registry/registry.ts";
import { AclAuthorizer } from "../../../src/security/acl-authorizer.ts";
import { ALLOW_ALL } from "../../../src/security/authorizer.ts";
import { CredentialStore } from "../../../src/security/credential-store.ts";
import { Quotas } from "../../../src/security/quotas.ts";
import { ImageTenants } from "../../../src/security/tenants/image-tenants.ts";
import { TenantBoundary } from "../../../src/security/tenants/tenant-boundary.ts";
import { TenantQuotas } from "../../../src/security/tenants/tenant-quotas.ts";
import { TokenStore } from "../../../src/security/token-store.ts";
import type { DeadLetterPort } from "../../../src/share/dead-letter-port.ts";
import { Shares } from "../../../src/share/shares.ts";
import { ClusterShareState } from "../../../src/share/state/cluster-share-state.ts";
import { ShareStateCoordinator } from "../../../src/share/state/share-state-coordinator.ts";
import type { CommittedRangesPort } from "../../../src/storage/ports.ts";
import type { Storage } from "../../../src/storage/storage.ts";
import type { TableCommands } from "../../../src/table/table-commands.ts";
import { ClientMetrics } from "../../../src/telemetry/clients/client-metrics.ts";
import { LiveLogLevel } from "../../../src/telemetry/log-level.ts";
import type { Metrics } from "../../../src/telemetry/telemetry.ts";
import { LocalMarkerWriter } from "../../../src/transaction/local-marker-writer.ts";
import { TransactionCoordinator } from "../../../src/transaction/transaction-coordinator.ts";
import { SharedParcels } from "../../../src/zones/parcels/shared-parcels.ts";
import { ZoneTraffic } from "../../../src/zones/zone-traffic.ts";
import { blockCodecs } from "../protocol/block-codecs.ts";
import { makeClientState } from "./client-state.ts";
import { FakeClusterAdmin } from "./fake-cluster-admin.ts";
import { fakeConfig } from "./fake-config.ts";
import { FakeMetadata } from "./fake-metadata.ts";
import { FakeShareOwners } from "./fake-share-ports.ts";
import { FakeStorage, type FakeStream } from "./fake-storage.ts";
import { makeInProcessDecoder, startInProcessChecker } from "./in-process-decoder.ts";
import { ManualClock } from "./manual-clock.ts";
import { NO_PAGES } from "./no-pages.ts";
import { onBug } from "./on-bug.ts";
import { decompressForTest } from "./record-batches.ts";
import { NO_METRICS, RecordingLogger } from "./recording-telemetry.ts";
import { SeededRandom } from "./seeded-random.ts";
import { tableCrc32c } from "./table-crc32c.ts";

/** What a harness takes from the test instead of making its own. */
export interface HarnessParts {
  readonly clock?: ManualClock;
  readonly ranges?: CommittedRangesPort;
  readonly fencing?: Fencing;
  readonly profiler?: Profiler;
  readonly readBusyMs?: () => number;
  readonly shareOwners?: ShareOwnersPort;
  readonly deadLetters?: DeadLetterPort;
  readonly shareMetrics?: Metrics;
  readonly stateLimits?: Partial<ClientStateLimits>;
  readonly groupPeers?: MovePorts["peers"];
}

/** Nothing below a log start is kept. */
const NO_RANGES: CommittedRangesPort = {
  ...NO_PAGES,
  findRange: () => undefined,
  getRanges: () => [],
  getCommittedEnd: () => Number.MAX_SAFE_INTEGER,
  getCheckpoint: () => undefined,
  getForkedEnd: () => undefined,
  getStateEnd: () => 0,
  getOwner: () => undefined,
};

/** A cluster that has never had a link. Produce then asks nothing else of the forwarder. */
const NO_LINKS: LinkServices = {
  commands: {
    answer: () => Promise.reject(new Error("this harness has no link controller")),
    findReserved: () => undefined,
    nameLink: () => "a link",
    findSettingRefusal: () => undefined,
    findTenantObstacle: async () => undefined,
  },
  forwarder: { isInUse: false } as Forwarder,
};

const NO_TABLES: TableCommands = {
  list: async () => [],
  drop: async () => undefined,
  resume: () => Promise.reject(new Error("this harness has no tables")),
  describeEndpoint: () => null,
};

export const NO_PEERS = {
  handle: () => {},
  request: () => Promise.reject(new Trouble({ code: "peer-unreachable", message: "there is no other broker", retryable: true })),
};

/** Handlers over the storage that the test brings. */
export class ApiHarnessOver<Held extends Storage> {
  readonly clock: ManualClock;
  readonly logger = new RecordingLogger();
  readonly metadata: FakeMetadata;
  readonly admin: FakeClusterAdmin;
  readonly storage: Held;
  readonly partitions: PartitionRegistry;
  readonly waiters: FetchWaiters;
  /** No handler uses `shareState`. Tests pass these services to the parts that do. */
  readonly services: ApiServices & { readonly shareState: ShareStatePort };
  readonly handlers: ReadonlyMap<number, ApiHandler>;
  readonly closing = new AbortController();
  readonly draining = new AbortController();
  /** How long quotas have paused the connection, in ms. */
  readonly connectionEnds: number[] = [];
  readonly readingPauses: number[] = [];
  /** A test may change who asks. */
  readonly connection: ConnectionView & { principal: string; namePrefix?: string };

  constructor(
    settings: Readonly<Record<string, string>>,
    storage: Held,
    metadata: FakeMetadata,
    transactions?: TransactionGate,
    parts: HarnessParts = {},
  ) {
    this.clock = parts.clock ?? new ManualClock();
    this.storage = storage;
    this.metadata = metadata;
    this.admin = new FakeClusterAdmin(metadata);
    const config = fakeConfig({ "catch.up.memory.bytes": String(128 << 20), ...settings });
    const { clock, logger } = this;
    const settingsOfAcls = readAuthorizerSettings(config);
    this.waiters = new FetchWaiters(clock);
    const ranges = parts.ranges ?? NO_RANGES;
    const topicRules = new TopicRulesCache(config);
    const ownership = new Ownership({ metadata, nodeId: config.nodeId });
    const clientState = makeClientState(clock, parts.stateLimits, logger);
    this.partitions = new PartitionRegistry({
      clientState,
      storage,
      metadata,
      ownership,
      config,
      topicRules,
      clock,
      logger,
      onBug,
      ranges,
      crc32c: tableCrc32c,
    });
    const zoneTraffic = new ZoneTraffic(config, { clock, metrics: NO_METRICS }, new SharedParcels(config));
    zoneTraffic.follow(metadata);
    const quotaParts = { config, clock, metrics: NO_METRICS, metadata };
    const shared = {
      clientState,
      config,
      clock,
      random: new SeededRandom(7),
      logger,
      metrics: NO_METRICS,
      onBug,
      storeUsage: new StoreUsage(),
      zoneTraffic,
      metadata,
      admin: this.admin,
      authorizer:
        settingsOfAcls === undefined
          ? ALLOW_ALL
          : new AclAuthorizer({ settings: settingsOfAcls, boundary: new TenantBoundary(metadata), metadata, logger, metrics: NO_METRICS }),
      quotas: new Quotas({ ...quotaParts, tenantQuotas: new TenantQuotas(quotaParts) }),
      tenants: new ImageTenants(metadata),
      credentials: new CredentialStore({ metadata, random: new SeededRandom(9) }),
      tokens: new TokenStore({ metadata, clock, secretKey: config.get("delegation.token.secret.key") ?? "" }),
      ranges,
      ownership,
      storage,
      partitions: this.partitions,
      topicRules,
      crc32c: tableCrc32c,
      decompress: decompressForTest,
    };
    const gate: TransactionGate = transactions ?? {
      verify: (request) => coordinator.verify(request),
    };
    const shareCoordinator = new ShareStateCoordinator({ ...shared, metrics: parts.shareMetrics ?? NO_METRICS });
    const shareState = new ClusterShareState({ ...shared, local: shareCoordinator, peers: NO_PEERS, nodeId: config.nodeId });
    const groups = new GroupCoordinator({
      ...shared,
      ...LINK_EFFECTS,
      gate,
      peers: parts.groupPeers ?? NO_PEERS,
      reachSlot: async () => {},
      shareState,
      shareOwners: parts.shareOwners ?? new FakeShareOwners(),
    });
    const deadLetters = parts.deadLetters ?? { isEnabled: () => false, send: async () => "dropped" as const };
    const shares = new Shares({
      ...shared,
      metrics: parts.shareMetrics ?? NO_METRICS,
      state: shareState,
      deadLetters,
      getBrokerEpoch: () => 1,
    });
    const offsetMarkers = {
      topicName: GROUPS_TOPIC,
      writeMarker: (partition: number, marker: TransactionMarker) => groups.writeMarker(partition, marker),
    };
    const markers = new LocalMarkerWriter({ ...shared, groups: offsetMarkers });
    const coordinator: TransactionCoordinator = new TransactionCoordinator({ ...shared, ...LINK_EFFECTS, markers });
    const clientMetrics = new ClientMetrics({
      ...shared,
      maxBytes: config.getNumber("telemetry.max.bytes"),
      decompress: (_codec, bytes) => bytes,
      subscriptions: { getToken: () => metadata.image.getConfigsToken(ConfigResourceType.CLIENT_METRICS), list: () => [] },
    });
    const decoder = makeInProcessDecoder();
    const peers = { ...NO_PEERS, getState: () => undefined };
    this.services = {
      ...shared,
      registry: new Registry({
        ...shared,
        peers,
        confirmations: parts.fencing?.confirmations,
        awaitPropagation: async () => true,
        release: { version: "0.0.0", commitId: "0" },
        getDecoder: () => decoder,
      }),
      tenantGuard: makeTenantGuard(shared),
      logLevel: new LiveLogLevel(logger, config.get("logger.level")),
      draining: this.draining.signal,
      profiler: parts.profiler,
      startChecker: (listener) => startInProcessChecker(listener, shared.decompress),
      fencing: parts.fencing,
      addresses: undefined,
      reportRelayCosts: undefined,
      stats: undefined,
      lag: undefined,
      applications: new Applications(shared),
      readReportPart: async () => undefined,
      links: NO_LINKS,
      tables: NO_TABLES,
      blockCodecs,
      clientMetrics,
      waiters: this.waiters,
      fetchInterval: new FetchInterval({ ...shared, processor: { readBusyMs: parts.readBusyMs ?? (() => 0) } }),
      groups,
      transactions: coordinator,
      gate,
      markers,
      shareCoordinator,
      shareState,
      shares,
    };
    this.handlers = new Map(createApiHandlers(this.services).map((handler) => [handler.api.key, handler]));
    this.connection = {
      id: 1,
      listenerName: "PLAINTEXT",
      remoteAddress: "127.0.0.1:50000",
      host: "127.0.0.1",
      principal: "User:ANONYMOUS",
      clientSoftwareName: "unknown",
      clientSoftwareVersion: "unknown",
      closed: this.closing.signal,
      pauseReading: (delayMs) => this.readingPauses.push(delayMs),
      endAfter: (delayMs) => this.connectionEnds.push(delayMs),
    };
  }

  context(apiVersion: number): RequestContext {
    return { apiName: "", apiVersion, correlationId: 1, clientId: "test", requestBytes: 1000, connection: this.connection };
  }

  handler(key: number): ApiHandler {
    const handler = this.handlers.get(key);
    if (handler === undefined) throw new Error(`key ${key} is not served`);
    return handler;
  }

  /** The answer as the handler gives it, with arrays for its lazy lists. */
  async call<Request, Response>(
    api: ApiDefinition<Request, Response>,
    apiVersion: number,
    request: Request,
  ): Promise<Response | undefined> {
    const context = this.context(apiVersion);
    const answer = await this.#handle(api.key, request, context);
    return isListing(answer)
      ? toPlainResponse<Response>(this.clock, this.handler(api.key).api, answer, context)
      : (answer as Response | undefined);
  }

  #handle(key: number, request: unknown, context: RequestContext): unknown {
    const handler = this.handler(key);
    return handler.kind === "serial" ? handler.handle(request, context) : handler.begin(request, context).answer;
  }

  /** As `call`, with request and answer through the wire: what a client of that version would see. No record references. A frame that
   * the handler calls free is poisoned before the answer is encoded. */
  async callOverWire<Request, Response>(api: ApiDefinition<Request, Response>, apiVersion: number, request: Request): Promise<Response> {
    const handler = this.handler(api.key);
    const sent = new Writer();
    api.writeRequest(sent, request, apiVersion);
    const frame = sent.toBytes();
    const { namePrefix = "" } = this.connection;
    const context = this.context(apiVersion);
    const answer = await this.#handle(api.key, api.readRequest(Object.assign(new Reader(frame), { namePrefix }), apiVersion), context);
    if (answer === undefined) throw new Error(`${api.name} has no answer`);
    if (handler.isFrameFreeAfterAnswer === true) frame.fill(POISON_BYTE);
    const received = Object.assign(new Writer(), { namePrefix });
    if (isListing(answer)) received.writeRaw((await encodeResponse(this.clock, api, answer, context)).toBytes());
    else api.writeResponse(received, answer as Response, apiVersion);
    const reader = new Reader(received.toBytes());
    const decoded = api.readResponse(reader, apiVersion);
    reader.expectEnd();
    return decoded;
  }
}

export class ApiHarness extends ApiHarnessOver<FakeStorage> {
  constructor(
    settings: Readonly<Record<string, string>> = {},
    storage = new FakeStorage(),
    metadata = new FakeMetadata(),
    transactions?: TransactionGate,
    parts?: HarnessParts,
  ) {
    super(settings, storage, metadata, transactions, parts);
  }
}

/** The process is gone without a word: the next one finds what was durable of these streams, and nothing else. */
export function loseVolatile({ storage, metadata }: ApiHarness, streams: Iterable<[string, FakeStream]> = [...storage.streams]): void {
  for (const [key, { id, batches, durableEndOffset }] of streams) {
    const durable = batches.filter((batch) => batch.lastOffset < durableEndOffset);
    storage.stored.set(key, durable);
    metadata.setPartition(id.topicId, id.partition, { committedEndOffset: (durable.at(-1)?.lastOffset ?? -1) + 1 });
  }
  storage.streams.clear();
}
