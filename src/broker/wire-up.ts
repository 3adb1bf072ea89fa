/**
 * Constructs a broker's big parts in the order that safety asks for, and nothing else does. Each step fails with a Trouble and then gives back what
 * the steps before it took. An object store that is away is no mistake: steps 2 and 4 wait for it (`start-retry.ts`), the later ones by themselves:
 *
 *   1. listeners can be opened (checked), HTTP listener open, an existing WAL locked: whether it belongs to a cluster decides how long step 2 waits
 *   2. object store open, the cluster's id read (or thought of), conditional writes proven in the cluster's folder; nothing was created until here
 *   3. WAL created and locked if it did not exist, its header read (a blank file or memory WAL is formatted)
 *   4. metadata log read to its end; no other process is alive under our node id
 *   5. Kafka listeners open (connections wait), broker registered: a former process is fenced
 *   6. WAL scanned from its committed position and claimed, the scan's end recorded
 *   7. storage, partitions, handlers; connections are served
 */

import { createApiHandlers } from "../api/registry.ts";
import type { ApiServices } from "../api/services.ts";
import { Trouble } from "../base/trouble.ts";
import { AccessWatch, readAuthorizerMode } from "../cluster/access-watch.ts";
import { followMembers, isWalMissing } from "../cluster/membership.ts";
import { Balancer } from "../cluster/moves/balancer.ts";
import { MoveQueue } from "../cluster/moves/move-queue.ts";
import { MoveTurns } from "../cluster/moves/move-turns.ts";
import { PeerClusterAdmin } from "../cluster/peer-cluster-admin.ts";
import { FailureDetector } from "../cluster/takeover/failure-detector.ts";
import { Takeover } from "../cluster/takeover/takeover.ts";
import { compareTokenKeys } from "../cluster/token-keys.ts";
import { readAcceptLimits } from "../config/accept-limits.ts";
import type { Config, ListenerConfig } from "../config/config.ts";
import { LiveConfig } from "../config/live-config.ts";
import { readAuthorizerSettings } from "../config/security/authorizer-settings.ts";
import { readVolumeLimits } from "../config/volume-settings.ts";
import { getWalKind } from "../config/wal-kinds.ts";
import type { HttpAuthenticator } from "../console/http-authenticator.ts";
import type { HttpServer } from "../console/http-server.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import { type OpenClusterOptions, type OpenedCluster, openClusterMetadata } from "../controller/open-cluster-metadata.ts";
import { GROUPS_TOPIC, GroupCoordinator } from "../group/group-coordinator.ts";
import { ProcessFencer } from "../machine/process-fencer.ts";
import { Compaction } from "../maintenance/compaction/compaction.ts";
import { Merging } from "../maintenance/merging.ts";
import { trimBatch } from "../maintenance/reclaiming/batch-trimming.ts";
import { Retention } from "../maintenance/retention.ts";
import type { WalState } from "../metadata/entities.ts";
import { type FoundClusterId, findClusterId } from "../metadata/log/cluster-id.ts";
import { OwnResourceType } from "../metadata/own-resources.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import { findDirectoryBucketTrouble, probeConditionalWrites } from "../objectstore/probe-store.ts";
import { ScopedStore } from "../objectstore/scoped-store.ts";
import type { Decompress } from "../partition/batch/batch-validation.ts";
import type { Compress } from "../partition/batch/record-content.ts";
import { FetchWaiters } from "../partition/fetch-waiters.ts";
import { RecoveredOpening } from "../partition/recovered-opening.ts";
import type { TransactionGate, TransactionMarker } from "../partition/transaction-ports.ts";
import { NoPeers } from "../peer/no-peers.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import { compress, decompress } from "../protocol/compression.ts";
import { ConfigResourceType } from "../protocol/config-resource.ts";
import { AclAuthorizer } from "../security/acl-authorizer.ts";
import { ALLOW_ALL } from "../security/authorizer.ts";
import { CredentialStore } from "../security/credential-store.ts";
import { createMissingUsers, type FirstUser } from "../security/first-users.ts";
import { Quotas } from "../security/quotas.ts";
import { makeMechanisms } from "../security/sasl/mechanisms.ts";
import { TokenExpiry } from "../security/token-expiry.ts";
import { TokenStore } from "../security/token-store.ts";
import { KafkaServer } from "../server/kafka-server.ts";
import type { TrimBatch } from "../storage/merge/block-joiner.ts";
import { HangWatch } from "../storage/wal/hang-watch.ts";
import { readHeader } from "../storage/wal/header-store.ts";
import { formatWal } from "../storage/wal/open-wal.ts";
import type { WalDevice } from "../storage/wal/wal-device.ts";
import type { WalHeader } from "../storage/wal/wal-format.ts";
import { ClientMetrics } from "../telemetry/clients/client-metrics.ts";
import { ClusterGate } from "../transaction/cluster-gate.ts";
import { ClusterMarkerWriter } from "../transaction/cluster-marker-writer.ts";
import { LocalMarkerWriter } from "../transaction/local-marker-writer.ts";
import { Reconciliation } from "../transaction/reconciliation.ts";
import { TransactionCoordinator } from "../transaction/transaction-coordinator.ts";
import { Broker, type BrokerParts } from "./broker.ts";
import { enableHttpLogins, makeHttpAuthenticator, startHttp } from "./http-side.ts";
import { hashText, limitSizes, type OwnedPartitions, openOwnWal, ownPartitions } from "./owned-partitions.ts";
import { refuseLivingPeer } from "./peer-check.ts";
import { StartRetry } from "./start-retry.ts";
import { StepTimes } from "./step-times.ts";
import { Undo } from "./undo.ts";
import type { World } from "./world.ts";

export { Broker } from "./broker.ts";

const LOCKED_PAUSE_MS = 100;

export interface StartOptions {
  /** When the start began, by the monotonic clock; what `broker.started` counts from. */
  readonly startedMs?: number;
  /** Users that are created if they are missing, before any client is served. */
  readonly firstUsers?: readonly FirstUser[];
}

/** Rejects with a Trouble; then nothing stays open. */
export async function buildBroker(startConfig: Config, world: World, options: StartOptions = {}): Promise<Broker> {
  const { startedMs = world.clock.monotonicMs(), firstUsers = [] } = options;
  const config = new LiveConfig(startConfig);
  const undo = new Undo();
  const steps = new StepTimes(world.clock, startedMs);
  const isShared = config.get("cluster.brokers") === "many";
  let startRetry: StartRetry | undefined;
  let started: Broker | undefined;
  let asked: ObjectStore | undefined;
  const getStartProblems = (): readonly string[] => {
    const trouble = asked?.outage ?? startRetry?.trouble;
    return trouble === undefined ? ["the broker is starting"] : [`the broker is starting and waits: ${trouble.message}`];
  };
  try {
    const server = makeServer(config, world);
    server.check(config.listeners);
    const hangs = new HangWatch(world);
    const authenticator = makeHttpAuthenticator(config, world, server);
    const http = startHttp(
      config,
      world,
      { certificates: server.certificates, authenticator },
      () => {
        const problems = started?.getReadinessProblems() ?? getStartProblems();
        return hangs.problem === undefined ? problems : [...problems, hangs.problem];
      },
      () => started?.getWarnings() ?? [],
    );
    if (http !== undefined) undo.push(() => http.close());

    const openOnce = async () => hangs.watch(await hangs.track("open", () => world.openWalDevice()));
    const openDevice = () => (isShared ? awaitEvacuation(openOnce, config, world) : openOnce());
    let device = world.hasWal() ? await openDevice() : undefined;
    const deviceUndo = undo.push(async () => device?.close());
    steps.done("openMs");
    startRetry = new StartRetry({ ...world, isWalClaimed: device !== undefined && (await isClaimed(device, world)) });

    const store = await world.openObjectStore();
    asked = store;
    undo.push(() => store.close());
    const found = await startRetry.run("reading the cluster's id", () => findClusterId({ ...world, store }));
    const unfit = found.exists ? undefined : findDirectoryBucketTrouble(config.objectStore);
    if (unfit !== undefined) throw unfit;
    await startRetry.run("probing conditional writes", () => probeConditionalWrites(new ScopedStore(store, found.clusterId), world.random));

    steps.done("findStoreMs");
    device ??= await openDevice();
    const header = await readOrFormatHeader(config, world, device);
    limitSizes(config, world, header);
    const cluster = await startRetry.run("opening the metadata log", () => openCluster({ config, world, store, header, found }));
    const { nodeId } = cluster;
    config.assignNodeId(nodeId);
    steps.done("readLogMs");

    const listeners = server.open(config.listeners);
    undo.push(async () => server.abort());
    const advertised = withRealPorts(config, listeners);
    const orphaned = cluster.getOrphanedWals(header.walId);
    const wasKnown = cluster.image.getWal(header.walId) !== undefined;
    const peers = isShared ? await world.openPeers(config) : new NoPeers();
    undo.push(() => peers.close());
    const { host: peerHost, port: peerPort, fingerprint } = peers.local;
    const member = { ...world.describeProcess(config), peerHost, peerPort, fingerprint };
    const metadata = await cluster.register({ walId: header.walId, rack: config.rack, listeners: advertised, member, peers });
    // Until here nothing was written to a WAL that the log did not know.
    steps.done("registerMs");
    undo.push(() => metadata.close({ signOff: true, isWalEmpty: !wasKnown }));
    const missingWalIds = reportOtherWals(orphaned, cluster.getOrphanedWals(header.walId), world);
    followMembers({ metadata, peers, nodeId, logger: world.logger });
    const watch = isShared ? makeTakeover(config, world, metadata, peers) : undefined;
    undo.push(async () => watch?.close());
    followConfigs(config, metadata, server);
    const credentials = new CredentialStore({ metadata, random: world.random });
    const tokens = new TokenStore({ ...world, metadata, secretKey: config.get("delegation.token.secret.key") ?? "" });
    const tokenExpiry = followLogins({ config, world, metadata, server, credentials, tokens });
    undo.push(async () => tokenExpiry.close());
    const opened = await openOwnWal({ config, world, device, nodeId, metadata, wasKnown, volume: readVolumeLimits(config) });
    steps.done("recoverMs");
    deviceUndo.forget();
    // The functions made here live as long as the broker: none may hold what recovery found.
    const { wal } = opened;
    undo.push(() => wal.close());

    await createMissingUsers(firstUsers, { ...world, credentials, deadlineMs: config.getNumber("request.timeout.ms") });

    const { clusterStore } = cluster;
    const owned = ownPartitions({ config, world, nodeId, metadata, wasKnown, clusterStore, opened });
    const broker = new Broker(
      assemble({ config, world, store, metadata, peers, watch, owned, server, credentials, tokens, tokenExpiry, authenticator, http }),
    );
    started = broker;
    const { version } = world;
    const { walId } = header;
    await broker.start({
      version,
      startedMs,
      listeners,
      advertised,
      walDescription: device.description,
      walId,
      missingWalIds,
      steps: steps.fields,
    });
    compareTokenKeys({ ...world, metadata, tokens, nodeId, deadlineMs: config.getNumber("request.timeout.ms") }).catch(world.onBug);
    return broker;
  } catch (error) {
    await undo.run();
    throw error;
  }
}

function makeTakeover(config: Config, world: World, metadata: BrokerMetadata, peers: PeerNetwork): Takeover {
  const { clock, logger, metrics, neighbours, evacuators, findNetworkFileSystem, onBug } = world;
  const { nodeId } = config;
  const detector = new FailureDetector({ metadata, peers, nodeId, clock });
  const fencer = new ProcessFencer({ neighbours, findNetworkFileSystem, clock, logger });
  const hasStandby = config.getBoolean("takeover.standby.enable");
  return new Takeover({ metadata, peers, detector, fencer, evacuators, nodeId, hasStandby, clock, logger, metrics, onBug });
}

function makeServer(config: Config, world: World): KafkaServer {
  const { clock, transport, logger, metrics, onBug } = world;
  return new KafkaServer({
    clock,
    transport,
    logger,
    metrics,
    onBug,
    limits: {
      maxFrameBytes: config.getNumber("socket.request.max.bytes"),
      maxPendingRequests: config.getNumber("max.pending.requests.per.connection"),
      idleMs: config.getNumber("connections.max.idle.ms"),
      progressTimeoutMs: config.getNumber("request.progress.timeout.ms"),
    },
    logins: {
      maxFrameBytes: config.getNumber("sasl.server.max.receive.size"),
      failureDelayMs: config.getNumber("connection.failed.authentication.delay.ms"),
    },
    requestMemoryBytes: config.requestMemoryBytes,
    backlog: config.getNumber("socket.listen.backlog.size"),
    acceptLimits: readAcceptLimits(config),
  });
}

/** Another broker may be giving away what this one left: the WAL is free after that. */
async function awaitEvacuation(open: () => Promise<WalDevice>, config: Config, { clock, logger }: World): Promise<WalDevice> {
  const endMs = clock.monotonicMs() + config.getNumber("drain.timeout.ms");
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await open();
    } catch (error) {
      if (!(error instanceof Trouble) || error.code !== "wal-device-busy" || clock.monotonicMs() >= endMs) throw error;
      if (isFirst)
        logger.info("broker.waiting", `the WAL is in use, perhaps because its partitions are being handed over: ${error.message}`);
    }
    await clock.sleep(LOCKED_PAUSE_MS);
  }
}

async function isClaimed(device: WalDevice, { crc32c }: World): Promise<boolean> {
  const read = await readHeader(device, crc32c);
  return read.kind === "valid" && read.header.claimedBy !== undefined;
}

async function readOrFormatHeader(config: Config, world: World, device: WalDevice): Promise<WalHeader> {
  const read = await readHeader(device, world.crc32c);
  if (read.kind === "valid") return read.header;
  const kind = getWalKind(config.wal);
  if (kind.formatsItself) return formatWal(device, world.crc32c, world.random);
  throw new Trouble({
    code: "wal-not-formatted",
    message: `wal=${kind.describe()} has no header of Weir`,
    remedy: `run \`weir wal format ${kind.path}\` once for a new volume; if it should hold data, this is the wrong device`,
    retryable: false,
    exitCode: 2,
  });
}

interface ClusterStep {
  readonly config: Config;
  readonly world: World;
  readonly store: ObjectStore;
  readonly header: WalHeader;
  readonly found: FoundClusterId;
}

async function openCluster({ config, world, store, header, found }: ClusterStep): Promise<OpenedCluster> {
  const { claimedBy } = header;
  const isShared = config.get("cluster.brokers") === "many";
  const isGiven = config.isSet("node.id") || config.isSet("broker.id");
  const nodeIdWithoutSetting = claimedBy?.nodeId ?? (isShared ? { ofWal: header.walId } : config.nodeId);
  const options: OpenClusterOptions = {
    ...world,
    store,
    found,
    nodeId: isGiven ? config.nodeId : nodeIdWithoutSetting,
    allowSeveralBrokers: isShared,
    replacedRetentionMs: config.getNumber("replaced.object.retention.ms"),
    ...(claimedBy === undefined ? {} : { walClusterId: claimedBy.clusterId }),
  };
  const cluster = await openClusterMetadata(options);
  refuseOtherNode(cluster.nodeId, config, header);
  refuseBucketBehind(cluster, header, store);
  const { clusterId } = cluster.image;
  if (cluster.previous !== undefined) {
    const { listeners, walId } = cluster.previous;
    await refuseLivingPeer({ clusterId, nodeId: cluster.nodeId, listeners }, world, walId === header.walId);
  }
  return cluster;
}

/** WALs on which partitions of this node depended before and after the registration, other than its own. Answers the ids of those that are missed. */
function reportOtherWals(before: readonly WalState[], after: readonly WalState[], { logger, restoreCommand }: World): readonly string[] {
  const missing = new Set(after.map(({ walId }) => walId));
  for (const { walId, nodeId } of before) {
    if (missing.has(walId))
      logger.error(
        "wal.missing",
        `partitions are offline because the WAL with their newest records is not attached; if it is lost for good, stop this broker, run \`${restoreCommand}\` (while other brokers run: \`weir wal abandon ${walId}\`) and start it again`,
        { walId, nodeId },
      );
    else
      logger.info("wal.replaced", "everything of the old WAL is in the object store; its partitions continue with the new one", {
        walId,
        nodeId,
      });
  }
  return [...missing];
}

/** Before the registration, which would fence nobody and help nobody. `openWal` checks again. */
function refuseOtherNode(nodeId: number, { wal }: Config, { walId, claimedBy }: WalHeader): void {
  if (claimedBy === undefined || claimedBy.nodeId === nodeId) return;
  const place = getWalKind(wal).describe();
  throw new Trouble({
    code: "wal-foreign",
    message: `wal=${place} (${walId}) belongs to node.id=${claimedBy.nodeId} of cluster ${claimedBy.clusterId}, and this broker has node.id=${nodeId}`,
    remedy: "give this broker a WAL of its own, or the node.id of this one",
    retryable: false,
    exitCode: 2,
  });
}

/** Before anything is written: the WAL remembers a slot that this bucket has not, or has otherwise. `openWal` checks again. */
function refuseBucketBehind({ image }: OpenedCluster, { walId, metadataSlot: seen }: WalHeader, store: ObjectStore): void {
  if (seen === undefined || seen.slot < image.slot) return;
  if (seen.slot === image.slot && seen.hash === hashText(image.hash)) return;
  throw new Trouble({
    code: "bucket-behind",
    message: `${store.description} ends at metadata slot ${image.slot}, and the WAL ${walId} has seen ${seen.slot === image.slot ? "another" : "slot"} ${seen.slot}`,
    remedy: "the bucket is an older copy or another one: point object.store at the one that this WAL was used with",
    retryable: false,
    exitCode: 2,
  });
}

/** A listener on port 0 is advertised with the port it got. */
function withRealPorts(config: Config, opened: readonly ListenerConfig[]): readonly ListenerConfig[] {
  return config.advertisedListeners.map((listener) => {
    const real = opened.find((candidate) => candidate.name === listener.name);
    return listener.port === 0 && real !== undefined ? { ...listener, port: real.port } : listener;
  });
}

/** What clients set at run time for brokers is in force from here on. */
function followConfigs(config: LiveConfig, metadata: BrokerMetadata, server: KafkaServer): void {
  const { BROKER } = ConfigResourceType;
  const follow = (): void => {
    const before = config.revision;
    config.follow(metadata.image.getConfigs(BROKER, ""), metadata.image.getConfigs(BROKER, String(config.nodeId)));
    if (config.revision !== before) server.limitAccepting(readAcceptLimits(config));
  };
  follow();
  metadata.onChange(follow);
}

/** Who may log in, and whose connections end. */
function followLogins({
  config,
  world,
  metadata,
  server,
  credentials,
  tokens,
}: Pick<AssembleStep, "config" | "world" | "metadata" | "server" | "credentials" | "tokens">): TokenExpiry {
  server.mechanisms = makeMechanisms({ store: credentials, tokens }, config, { ...world, closed: server.closed });
  const expiry = new TokenExpiry({
    ...world,
    tokens,
    checkEveryMs: config.getNumber("delegation.token.expiry.check.interval.ms"),
    deadlineMs: config.getNumber("request.timeout.ms"),
    endLogins: () => server.endInvalidLogins(),
  });
  const follow = (type: number, changed: () => void): void => {
    let seen = metadata.image.getConfigsToken(type);
    metadata.onChange(() => {
      const current = metadata.image.getConfigsToken(type);
      if (current === seen) return;
      seen = current;
      changed();
    });
  };
  follow(OwnResourceType.USER, () => server.endInvalidLogins());
  follow(OwnResourceType.DELEGATION_TOKEN, () => expiry.tokensChanged());
  return expiry;
}

function receiveClientMetrics({ config, world, metadata }: Pick<AssembleStep, "config" | "world" | "metadata">): ClientMetrics {
  const { CLIENT_METRICS } = ConfigResourceType;
  return new ClientMetrics({
    ...world,
    maxBytes: config.getNumber("telemetry.max.bytes"),
    decompress: (codec, bytes, maxBytes) => decompress(codec, bytes, maxBytes, world.blockCodecs),
    subscriptions: {
      getToken: () => metadata.image.getConfigsToken(CLIENT_METRICS),
      list: () => Array.from(metadata.image.configuredResources(CLIENT_METRICS), (name) => metadata.image.getConfigs(CLIENT_METRICS, name)),
    },
  });
}

interface AssembleStep {
  readonly config: Config;
  readonly world: World;
  readonly store: ObjectStore;
  readonly metadata: BrokerMetadata;
  readonly peers: PeerNetwork;
  readonly watch: Takeover | undefined;
  readonly owned: OwnedPartitions;
  readonly server: KafkaServer;
  readonly credentials: CredentialStore;
  readonly tokens: TokenStore;
  readonly tokenExpiry: TokenExpiry;
  readonly authenticator: HttpAuthenticator | undefined;
  readonly http: HttpServer | undefined;
}

function assemble(step: AssembleStep): BrokerParts {
  const { config, world, store, metadata, peers, watch, owned, server, credentials, tokens, tokenExpiry, authenticator, http } = step;
  const { wal, storage, partitions } = owned;
  const shared = {
    ...world,
    ...owned,
    config,
    metadata,
    ranges: metadata.committedRanges,
    movingRanges: watch && metadata.committedRanges,
    decompress: ((codec, bytes, start, end, maxBytes) =>
      decompress(codec, bytes.subarray(start, end), maxBytes, world.blockCodecs)) satisfies Decompress,
  };
  // The coordinators need each other: offsets in transactions ask the one, ends of transactions go to the other.
  const gate: TransactionGate = {
    verify: (request) => clusterGate.verify(request),
    tryAwaitChange: (transactionalId) => clusterGate.tryAwaitChange(transactionalId),
  };
  const groups = new GroupCoordinator({ ...shared, gate });
  const offsetMarkers = {
    topicName: GROUPS_TOPIC,
    writeMarker: (partition: number, marker: TransactionMarker) => groups.writeMarker(partition, marker),
  };
  const markers = new LocalMarkerWriter({ ...shared, groups: offsetMarkers });
  const transactions: TransactionCoordinator = new TransactionCoordinator({
    ...shared,
    keepsHistory: () => isWalMissing(metadata.image, peers, config.nodeId),
    markers: new ClusterMarkerWriter({ local: markers, peers, metadata, nodeId: config.nodeId }),
  });
  const clusterGate = new ClusterGate({ local: transactions, metadata, peers, nodeId: config.nodeId });
  const reconciliation = new Reconciliation({ ...shared, peers, transactions, markers, nodeId: config.nodeId });
  const recoveredOpening = new RecoveredOpening({
    ...world,
    metadata,
    open: (topicId, partition) => partitions.open(topicId, partition),
    drop: (id) => storage.dropRecovered(id),
  });
  const waiters = new FetchWaiters(world.clock);
  const retention = new Retention(shared);
  const compressRecords: Compress = (codec, content, level) => compress(codec, content, world.blockCodecs, level);
  const trim: TrimBatch = (batch, offset) => trimBatch(batch, offset, { ...shared, compress: compressRecords });
  const merging = new Merging({ ...shared, merger: storage.createMerger(metadata, config.getNumber("merge.bytes.per.second"), trim) });
  const compaction = new Compaction({
    ...shared,
    rewriter: storage.createRewriter(metadata, config.getNumber("merge.bytes.per.second")),
    compress: compressRecords,
    isMergedSoon: (objectKey) => merging.isMergedSoon(objectKey),
    noteCompacted: (stream, endOffset) => storage.noteCompacted(stream, endOffset),
  });
  const turns = new MoveTurns({ ...shared, peers, nodeId: config.nodeId });
  const moves = new MoveQueue({ ...shared, turns, nodeId: config.nodeId });
  const admin = new PeerClusterAdmin({ ...shared, peers, moves, nodeId: config.nodeId, stance: readAuthorizerMode(config) });
  const access = watch && new AccessWatch({ ...world, askAuthorizerModes: (deadlineMs) => admin.listStances(deadlineMs) });
  const isBalancing = watch !== undefined && config.getBoolean("auto.leader.rebalance.enable");
  const balancer = isBalancing ? new Balancer({ ...shared, admin, peers, moves, nodeId: config.nodeId }) : undefined;
  const authorizerSettings = readAuthorizerSettings(config);
  const authorizer = authorizerSettings === undefined ? ALLOW_ALL : new AclAuthorizer({ ...shared, settings: authorizerSettings });
  if (authenticator !== undefined)
    enableHttpLogins(authenticator, { config, metadata, credentials, authorizer, mechanisms: server.mechanisms });
  const quotas = new Quotas(shared);
  server.limitAddresses((host) => quotas.countConnection(host));
  const services: ApiServices = {
    ...shared,
    ...(config.getBoolean("client.metrics.enable") ? { clientMetrics: receiveClientMetrics({ config, world, metadata }) } : {}),
    admin,
    authorizer,
    credentials,
    tokens,
    quotas,
    groups,
    transactions,
    gate,
    markers,
    waiters,
  };
  metadata.onChange(() => {
    // A header write that fails shows in the WAL's own state; the next change notes a newer slot.
    wal.noteMetadataSlot(metadata.image.slot, hashText(metadata.image.hash)).catch(() => {});
  });
  return {
    config,
    world,
    store,
    metadata,
    peers,
    watch,
    owned,
    moves,
    turns,
    balancer,
    access,
    recovered: recoveredOpening,
    groups,
    transactions,
    reconciliation,
    waiters,
    retention,
    merging,
    compaction,
    server,
    tokenExpiry,
    http,
    handlers: createApiHandlers(services),
  };
}
