/**
 * Starts a broker in the order that safety requires. Only this file and the other `wire-` files construct its big parts.
 *
 *   1. Check that the listeners can be opened, open the HTTP listeners, and lock the WAL if it exists.
 *   2. Open the object store, read or choose the cluster's id, and prove conditional writes. Nothing is created before this.
 *   3. Create and lock the WAL if it did not exist, and read its header. A blank file or memory WAL is formatted.
 *   4. Read the metadata log to its end, and check that no other process is alive under this node id. A cluster of an old format is
 *      migrated (`start/migration.ts`). A WAL with a remote replica is not continued: the former one is evacuated, and a new one is
 *      formatted (`start/wal-renewal.ts`). WALs of this machine that have no broker any more are evacuated too (`start/surplus-wals.ts`).
 *   5. Open the Kafka listeners, where connections wait, and register the broker. That fences a former process.
 *   6. Scan the WAL from its committed position, claim it, and record where the scan ended.
 *   7. Construct storage, partitions and handlers, and serve the connections.
 *
 * Add new services in `wireServices`. If a step fails, everything that the earlier steps opened is released. An unavailable object store is
 * not a failure. Steps 2 and 4 wait for it (`start/start-retry.ts`), and wait longer if the WAL belongs to a cluster. The later steps wait
 * by themselves.
 */

import type { Trouble } from "../base/trouble.ts";
import { StoreWork } from "../cluster/fitness/store-work.ts";
import { findPredecessor } from "../cluster/moves/arrival.ts";
import { compareTokenKeys } from "../cluster/token-keys.ts";
import type { Config } from "../config/config.ts";
import { deriveClientStateLimits } from "../config/limits.ts";
import { LiveConfig } from "../config/live-config.ts";
import { readVolumeLimits } from "../config/machine-share.ts";
import { getWalKind, isMirror, usesPeers } from "../config/wal-kinds.ts";
import { StopGate } from "../console/access/stop-gate.ts";
import type { OpenedCluster } from "../controller/open-cluster-metadata.ts";
import { ClientState } from "../flow/client-state.ts";
import { LINK_EFFECTS } from "../link/link-effects.ts";
import type { DownNeighbours } from "../machine/down-brokers.ts";
import type { HttpAddress } from "../metadata/maps/broker-notes.ts";
import { listHeldBy } from "../metadata/takeovers/remote-wals.ts";
import { GuardedStore } from "../objectstore/guarded-store.ts";
import type { Decompress } from "../partition/batch/batch-validation.ts";
import { BackgroundOpening } from "../partition/opening/background-opening.ts";
import { RecoveredOpening } from "../partition/opening/recovered-opening.ts";
import { FetchWaiters } from "../partition/waiters/fetch-waiters.ts";
import { NoPeers } from "../peer/no-peers.ts";
import { getPeerHost } from "../peer/open-peers.ts";
import type { Condition } from "../protocol/causes/conditions.ts";
import * as compression from "../protocol/compression.ts";
import type { FirstUser } from "../security/first-users.ts";
import { tryOpenKerberos } from "../security/sasl/mechanisms.ts";
import { HangWatch } from "../storage/wal/hang-watch.ts";
import { WAL_BLOCK_BYTES } from "../storage/wal/wal-device.ts";
import type { WalHeader } from "../storage/wal/wal-format.ts";
import { LiveLogLevel } from "../telemetry/log-level.ts";
import { ZoneStreams } from "../zones/compression/zone-streams.ts";
import { SharedParcels } from "../zones/parcels/shared-parcels.ts";
import { ZoneTraffic } from "../zones/zone-traffic.ts";
import { Broker, type BrokerParts } from "./broker.ts";
import { probeAfterQuarantine } from "./fitness/probe-after-quarantine.ts";
import { wireStoreChecks } from "./life/wire-store-checks.ts";
import { wireLinks } from "./links/wire-links.ts";
import { hashText, limitSizes, openOwnWal, ownPartitions } from "./owned-partitions.ts";
import type { FirstParts, RegisteredParts, StoreParts } from "./parts.ts";
import { Services } from "./services.ts";
import { findAuthorizerChange } from "./start/authorizer-change.ts";
import { chooseAdvertisedHost } from "./start/choose-host.ts";
import { refuseForeignId } from "./start/counted-id.ts";
import { FirstTopicCreation } from "./start/create-first-topics.ts";
import { DeviceLock } from "./start/device-lock.ts";
import { migrateCluster } from "./start/migration.ts";
import { checkMovedDisk } from "./start/moved-disk.ts";
import { refuseOldRelays } from "./start/old-relays.ts";
import { StartRetry } from "./start/start-retry.ts";
import { openCluster, probeStore, readOrFormatHeader, reportOtherWals, tryReadHeader } from "./start/start-steps.ts";
import { type MachineWals, refuseOccupiedMigration, retireSurplusWals } from "./start/surplus-wals.ts";
import { clearFormerWal, isDeviceNeeded, prepareEvacuator, renewWal, saveFoundReplicas } from "./start/wal-renewal.ts";
import { StepTimes } from "./step-times.ts";
import { wireTables } from "./tables/wire-tables.ts";
import { Undo } from "./undo.ts";
import { wireFencing, wireLease } from "./wal/wire-fencing.ts";
import { type Mirror, wireMirror } from "./wal/wire-mirror.ts";
import { type Replicas, wireReplicas } from "./wal/wire-replicas.ts";
import { chooseFirstSide, wireSides } from "./wal/wire-sides.ts";
import { observeClientState } from "./wire-client-state.ts";
import { type Membership, wireCluster, wireMembership } from "./wire-cluster.ts";
import { wireConsole } from "./wire-console.ts";
import { wireCoordinators } from "./wire-coordinators.ts";
import { wireHandlers } from "./wire-handlers.ts";
import { type HttpHandlers, type HttpStatus, makeHttpAuthenticator, startHttp } from "./wire-http.ts";
import { wireLag } from "./wire-lag.ts";
import { wireMaintenance } from "./wire-maintenance.ts";
import { wireRegistry } from "./wire-registry.ts";
import { wireRelay } from "./wire-relay.ts";
import { type Logins, wireLogins, wireSecurity, wireTenantLookup } from "./wire-security.ts";
import { followConfigs, makeServer, withRealPorts } from "./wire-server.ts";
import { wireStats } from "./wire-stats.ts";
import type { World } from "./world.ts";

export { Broker } from "./broker.ts";

export interface StartOptions {
  /** When the startup began, by the monotonic clock. The log event `broker.started` reports the time since then. */
  readonly startedMs?: number;
  /** The users to create before any client is served, once in the cluster's life. */
  readonly firstUsers?: readonly FirstUser[];
  /**
   * The WAL locations of all brokers on this machine. It is set only for the first (or only) broker of `weir start`. That broker uploads
   * the WALs of any brokers that are no longer started.
   */
  readonly machineWals?: MachineWals | undefined;
  /** Called when the node id is known. A broker without `node.id` chooses it during the start. */
  readonly onNodeId?: (nodeId: number) => void;
  /**
   * Called when the starting broker has learned whether its WAL device may hold records that are not yet in the bucket. It is called
   * several times.
   */
  readonly onDeviceJudged?: (mayBeNeeded: boolean) => void;
  /** True if `brokers=N` has counted this broker's node id up from that of the machine's first broker. */
  readonly isIdCounted?: boolean | undefined;
  /** Reads which other brokers of this broker's supervisor are down. */
  readonly readDownNeighbours?: (() => DownNeighbours) | undefined;
}

/** The state that all steps of a broker's startup share. */
interface Start extends StartOptions {
  readonly undo: Undo;
  readonly steps: StepTimes;
  readonly status: Status;
  readonly httpServer: Pick<HttpAddress, "host" | "port"> | undefined;
}

/** The broker's status for the HTTP listeners. They open early in the startup, before the `Broker` object exists. */
class Status implements HttpStatus {
  broker: Broker | undefined;
  metadata: HttpStatus["metadata"];
  handlers: HttpHandlers | undefined;
  /** Returns the error that currently delays the broker's startup, if there is one. */
  getAwaited = (): Trouble | undefined => undefined;
  readonly #hangs: HangWatch;

  constructor(hangs: HangWatch) {
    this.#hangs = hangs;
  }

  getReadinessProblems(): readonly Condition[] {
    const problems = this.broker?.getReadinessProblems() ?? [{ text: this.#describeStart() }];
    return this.#hangs.problem === undefined ? problems : [...problems, { text: this.#hangs.problem }];
  }

  getImpairments(): readonly Condition[] {
    return this.broker?.getImpairments() ?? [];
  }

  async listNeighbourProblems(): Promise<readonly string[]> {
    return this.broker?.machine.listProblems() ?? [];
  }

  getMissingTopics(): readonly Condition[] {
    return this.broker?.getMissingTopics() ?? [];
  }

  getWarnings(): readonly Condition[] {
    return this.broker?.getWarnings() ?? [];
  }

  #describeStart(): string {
    const trouble = this.getAwaited();
    return trouble === undefined ? "the broker is starting" : `the broker is starting and waits: ${trouble.message}`;
  }
}

/** Starts a broker, and resolves when it serves clients. If it rejects with a Trouble, everything that it opened is closed. */
export async function buildBroker(startConfig: Config, world: World, options: StartOptions = {}): Promise<Broker> {
  const { clock, logger, onBug } = world;
  const { startedMs = clock.monotonicMs(), firstUsers = [] } = options;
  const config = new LiveConfig(startConfig);
  const undo = new Undo();
  const steps = new StepTimes(clock, startedMs);
  try {
    // Step 1 of startup: check the Kafka listeners, open the HTTP listeners, and lock the WAL if it exists.
    const traffic = new ZoneTraffic(config, world, new SharedParcels(config));
    const stateMemoryBytes = config.memoryBytes * config.getNumber("memory.overcommit.factor");
    const stateLimits = deriveClientStateLimits(stateMemoryBytes, config.get("cluster.brokers") === "one");
    const clientState = new ClientState({ ...world, limits: stateLimits });
    const server = makeServer(config, world, traffic, clientState);
    server.check(config.listeners);
    const opening = tryOpenKerberos(config, world.getGssapi);
    const kerberos = opening && (await opening);
    const hangs = new HangWatch(world);
    const authenticator = makeHttpAuthenticator(config, world, server);
    const logLevel = new LiveLogLevel(logger, config.get("logger.level"));
    const first = {
      config,
      world,
      logLevel,
      startedMs,
      isShared: config.get("cluster.brokers") === "many",
      server,
      clientState,
      traffic,
      hangs,
      authenticator,
    };
    const status = new Status(hangs);
    const http = undo.add(startHttp(config, world, { certificates: server.certificates, authenticator }, status));
    const lock = new DeviceLock(first);
    if (world.hasWal()) await lock.take();
    const lockUndo = undo.push(() => lock.release());
    steps.done("openMs");

    // Steps 2 to 4 of startup: open the object store, read the WAL's header, and read the metadata log.
    const start = { ...options, undo, steps, status, httpServer: http?.servers.get("http") };
    const { stores, cluster, device, header, advertisedBy, surplus } = await prepareRegistration(first, lock, start);

    // Step 5 of startup: register the broker and its WAL in the metadata log. No record is written to a new WAL before that.
    const { walId } = header;
    const wasKnown = cluster.image.getWal(walId) !== undefined;
    const formerNeighbours = surplus.retiredIds;
    const { parts, ...registered } = await register({ ...first, ...stores }, cluster, { header, wasKnown, formerNeighbours }, start);
    const replicas = undo.add(await wireReplicas(parts, device, header));
    const membership = undo.add(wireMembership(parts, replicas.holder));
    followConfigs(parts);
    const logins = undo.add(wireLogins(parts, kerberos));

    // Step 6 of startup: open the WAL, and recover its records.
    const { nodeId } = cluster;
    const lease = undo.add(wireLease(parts, replicas.peerSides));
    const sides = undo.add(await wireSides(parts, lease));
    const volume = readVolumeLimits(config);
    // `opened` holds the records that were recovered from the WAL. No closure in this function may refer to it, because those closures live
    // as long as the broker, and would keep the records in memory.
    const opened = await openOwnWal({ ...parts, device: replicas.device, nodeId, wasKnown, volume, side: sides.first });
    steps.done("recoverMs");
    lockUndo.forget();
    const wal = undo.add(opened.wal);
    replicas.shareVolumeWith(wal);
    const mirror = undo.add(
      wireMirror({ ...parts, buckets: sides, peerSides: replicas.peerSides, wal, lease, isYielding: membership.isYielding }),
    );

    // Step 7 of startup: construct the storage and the request handlers, and begin to serve clients.
    const deadlineMs = config.getNumber("request.timeout.ms");
    await logins.setUpUsers(firstUsers);
    const firstTopics = new FirstTopicCreation(parts);
    await firstTopics.create();
    const owned = ownPartitions({ ...parts, nodeId, opened });
    const fencing = wireFencing(parts, lease, wal, device);
    const early = { http, replicas, membership, logins, lease, sides, mirror, firstTopics, log: cluster.log };
    const ofMachine = { keptWals: surplus.kept, readDownNeighbours: options.readDownNeighbours };
    const broker = new Broker({ ...wireServices({ ...parts, ...early, owned, fencing }, status), ...ofMachine });
    status.broker = broker;
    const walDescription = isMirror(config) ? `${config.get("wal")} on ${device.description}` : device.description;
    await broker.start({ ...registered, startedMs, advertisedBy, walDescription, walId, steps: steps.fields });
    compareTokenKeys({ metadata: parts.metadata, tokens: logins.tokens, nodeId, clock, logger, deadlineMs }).catch(onBug);
    return broker;
  } catch (error) {
    await undo.run();
    throw error;
  }
}

/**
 * Runs steps 2 to 4 of a broker's start: opens the object store, reads the metadata log, and prepares the WAL. Afterwards the WAL's device
 * is locked, and has the header with which this process registers.
 */
async function prepareRegistration({ config, world }: FirstParts, lock: DeviceLock, start: Start) {
  const { clock, random, logger } = world;
  const { undo, steps, status, isIdCounted } = start;

  // Step 2 of startup: open the object store, and check that it supports conditional writes.
  const firstHeader = await tryReadHeader(lock.device, world);
  const retry = new StartRetry({ clock, random, logger, isWalClaimed: firstHeader?.claimedBy !== undefined });
  start.onDeviceJudged?.(firstHeader?.claimedBy !== undefined);
  const dismissEvacuator = prepareEvacuator(config, world, firstHeader);
  undo.push(dismissEvacuator);
  const work = new StoreWork(world);
  const unwatchedStore = await world.openObjectStore();
  const store = undo.add(new GuardedStore(work.watch(unwatchedStore)));
  status.getAwaited = () => store.outage ?? retry.trouble;
  const found = await probeStore(config, world, store, retry);
  const advertisedBy = await chooseAdvertisedHost(config, world.routes, store.serverUrl);
  steps.done("findStoreMs");

  // Step 3 of startup: lock the WAL, and read or format its header.
  const foundDevice = await lock.take();
  const foundHeader = await readOrFormatHeader(config, world, foundDevice);

  // Step 4 of startup: read the metadata log, and upload what earlier processes have left in their WALs.
  const checkNodeId = ({ image }: OpenedCluster): void => {
    if (isIdCounted) refuseForeignId(image, { config, header: foundHeader, walPlace: world.describeProcess(config).walPlace }, world);
  };
  const cluster = await retry.run("opening the metadata log", () =>
    openCluster({ config, world, store, header: foundHeader, found, checkNodeId }),
  );
  config.assignNodeId(cluster.nodeId);
  start.onNodeId?.(cluster.nodeId);
  const step = { config, world, cluster, header: foundHeader };
  await checkMovedDisk(step, foundDevice);
  await refuseOccupiedMigration(step);
  await refuseOldRelays(step, retry);
  const accessChange = findAuthorizerChange(config, cluster.image);
  if (accessChange !== undefined) throw accessChange;
  await migrateCluster(step, retry);
  const wasDeviceNeeded = isDeviceNeeded(cluster.image, foundHeader);
  await saveFoundReplicas(step, foundDevice, retry);
  const [cleared, surplus] = await Promise.all([
    clearFormerWal(step, retry, lock),
    start.machineWals === undefined ? { retiredIds: [], kept: [] } : retireSurplusWals(step, start.machineWals, retry),
  ]);
  start.onDeviceJudged?.(wasDeviceNeeded || surplus.kept.length > 0);
  dismissEvacuator();
  await probeAfterQuarantine(config, world, cleared.cluster.image, retry);
  const device = await lock.take();
  const header = await renewWal(cleared, device, retry);
  limitSizes(config, world, header);
  steps.done("readLogMs");
  const stores = { store, clusterStore: cluster.clusterStore, work, unwatchedStore };
  return { stores, cluster: cleared.cluster, device, header, advertisedBy, surplus };
}

/**
 * Step 5 of startup: opens the Kafka listeners, and registers the broker. `wasKnown` is true if the metadata log already knows the WAL.
 */
async function register(
  found: FirstParts & StoreParts,
  cluster: OpenedCluster,
  wal: { header: WalHeader; wasKnown: boolean; formerNeighbours: readonly number[] },
  start: Start,
) {
  const { config, world, server, traffic, isShared } = found;
  const { undo, steps } = start;
  const { header, wasKnown, formerNeighbours } = wal;
  const { walId, regionBlocks } = header;
  const listeners = server.open(config.listeners);
  undo.push(() => server.abort());
  const advertised = withRealPorts(config, listeners);
  const orphaned = cluster.getOrphanedWals(walId);
  const peers = undo.add(isShared ? await world.openPeers(config, traffic.meterBroker) : new NoPeers());
  peers.isNetworkBusy = () => world.bandwidth.wasFull;
  const { host: peerHost, port: peerPort, fingerprint } = peers.local;
  const member = { ...world.describeProcess(config), peerHost, peerPort, fingerprint };
  const side = chooseFirstSide(config);
  const predecessor = findPredecessor(cluster.image, advertised, peerHost);
  const regionBytes = usesPeers(config) && regionBlocks ? regionBlocks * WAL_BLOCK_BYTES : undefined;
  const http = { machine: getPeerHost(config), host: start.httpServer?.host ?? "", port: start.httpServer?.port ?? 0 };
  const registration = { walId, rack: config.rack, listeners: advertised, member, side, regionBytes, http };
  const dependentWalIds = listHeldBy(cluster.image.remoteWals(), cluster.nodeId).map((held) => held.walId);
  // The registration can assign partitions to this WAL. They would be offline without the device, although it has no records yet.
  start.onDeviceJudged?.(getWalKind(config.wal).path !== undefined);
  const metadata = await cluster.register({ ...registration, peers, formerNeighbours });
  start.status.metadata = metadata;
  steps.done("registerMs");
  traffic.follow(metadata);
  undo.push(() => metadata.close({ signOff: true, isWalEmpty: !wasKnown }));
  const missingWalIds = reportOtherWals(orphaned, cluster.getOrphanedWals(walId), dependentWalIds, world);
  const tenants = wireTenantLookup(metadata);
  const zoneStreams = new ZoneStreams({ ...world, config, metadata, tenants, peers });
  world.bandwidth.getWalSentShare = zoneStreams.wal.getMeasuredShare;
  traffic.walStreams = zoneStreams.wal;
  const parts: RegisteredParts = { ...found, metadata, peers, tenants, zoneStreams, predecessor };
  return { parts, listeners, advertised, missingWalIds };
}

/**
 * The components that a starting broker has constructed by the time it calls `wireServices`, which adds the background services and request
 * handlers.
 */
interface EarlyParts extends RegisteredParts, Pick<BrokerParts, "http" | "lease" | "sides" | "owned" | "fencing" | "firstTopics"> {
  readonly replicas: Replicas;
  readonly membership: Membership;
  readonly logins: Logins;
  readonly mirror: Mirror | undefined;
  readonly log: OpenedCluster["log"];
}

/**
 * Step 7 of startup: constructs the services. They later start in the order in which they are added here. The first argument of `add` is
 * the stage of a graceful shutdown at which the service is closed (`services.ts`).
 */
function wireServices(early: EarlyParts, status: Status): BrokerParts {
  const { world, metadata, owned, server } = early;
  const decompress: Decompress = (codec, bytes, start, end, maxBytes) =>
    compression.decompress(codec, bytes.subarray(start, end), maxBytes, world.blockCodecs);
  const parts = { ...early, decompress, issuerKeys: early.logins.issuerKeys };
  const services = new Services();
  const coordinators = services.add("handed-over", wireCoordinators(parts, LINK_EFFECTS));
  const recovered = new RecoveredOpening({
    ...world,
    metadata,
    open: (topicId, partition) => owned.partitions.open(topicId, partition),
    drop: (id) => owned.storage.dropRecovered(id),
  });
  services.add("begun", new BackgroundOpening({ ...world, ...owned, metadata, ranges: metadata.committedRanges }));
  services.add("begun", early.firstTopics);
  const waiters = new FetchWaiters(world.clock);
  const tables = wireTables(parts, () => registry, services);
  services.add("handed-over", wireMaintenance(parts, tables.hold));
  const cluster = services.add("ended", wireCluster(parts, early.membership, early.replicas.holder, early.mirror));
  const security = services.add("begun", wireSecurity(parts, early.logins));
  const registry = services.add("handed-over", wireRegistry(parts, security.authorizer, cluster.admin));
  const relay = services.add("answered", wireRelay(parts, cluster, early.membership));
  services.add("ended", relay?.zoneStores);
  const lag = wireLag(parts, coordinators, cluster, server.applications);
  services.add("begun", lag?.sampler);
  services.add("begun", lag?.findings);
  observeClientState(parts, lag);
  const stats = wireStats({ ...parts, recovered }, cluster, status, coordinators.groups, lag);
  services.add("handed-over", stats?.sampler);
  services.add("begun", stats?.faults);
  const links = wireLinks({ ...parts, cluster, security, coordinators, registry, tables }, services);
  const handlers = wireHandlers(
    { ...parts, cluster, security, coordinators, registry, waiters, relay, stats, lag, links, tables },
    services,
  );
  metadata.onChange(() => {
    // Record the number of the newest metadata log entry in the WAL's header. An error can be ignored here, because the WAL's own state
    // reports it.
    owned.wal.noteMetadataSlot(metadata.image.slot, hashText(metadata.image.hash)).catch(() => {});
  });
  const stopGate = new StopGate(world.clock, server.closed);
  status.handlers = wireConsole({ ...parts, loadCatalog: tables.loadCatalog }, security, registry, stopGate);
  const storeChecks = services.add("begun", wireStoreChecks(parts, early.log, early.sides));
  services.add("uploaded", early.mirror);
  services.add("ended", early.lease);
  return { ...parts, services, coordinators, recovered, waiters, cluster, relay, handlers, stopGate, storeChecks };
}
