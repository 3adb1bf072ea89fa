/**
 * Implements `weir doctor`. It reads a broker's configuration as `weir start` does, and tests what that broker will need. The exit code is
 * 1 if a check fails.
 */

import { openAuditedCluster } from "../../audit/audited-cluster.ts";
import { SystemClock } from "../../base/system/system-clock.ts";
import { ignoreTrouble, keepTrouble, Trouble } from "../../base/trouble.ts";
import { readDeviceOwners } from "../../broker/search/wal-search.ts";
import { findAuthorizerChange } from "../../broker/start/authorizer-change.ts";
import { chooseAdvertisedHost } from "../../broker/start/choose-host.ts";
import { makeSystemWorld } from "../../broker/system-world.ts";
import type { World } from "../../broker/world.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { LiveConfig } from "../../config/live-config.ts";
import { type DeviceOwners, isSupervised } from "../../config/several-brokers.ts";
import { getWalKind } from "../../config/wal-kinds.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { findClusterId } from "../../metadata/log/cluster-id.ts";
import type { Addon } from "../../native/addon.ts";
import { loadAddon } from "../../native/load-addon.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { StructuredLogger } from "../../telemetry/logger.ts";
import { type OutputForm, renderJson, renderTable } from "../output.ts";
import { showWait } from "../progress.ts";
import { buildConfig, listBrokers, listMachineWarnings, readBrokerConfig, type StartOptions } from "../read-config.ts";
import { printAll } from "../remote/broker-session.ts";
import { resolveRack } from "../resolve-rack.ts";
import { endWithBug, writeLine } from "../terminal.ts";
import { checkAdvertised } from "./doctor-advertised.ts";
import { checkDevice, checkFileSystem, checkStore, warnOfMemory } from "./doctor-checks.ts";
import { checkCloud } from "./doctor-cloud.ts";
import { asksForRelaying, checkAskedId, checkMigration, checkRack } from "./doctor-cluster.ts";
import { checkConnect, checkConsole, checkSingleSignOn } from "./doctor-console.ts";
import { checkDirectRequests } from "./doctor-direct.ts";
import { checkFindings } from "./doctor-findings.ts";
import { checkBucketRules, checkZoneBucketRules } from "./doctor-lifecycle.ts";
import { checkRoomForWals, namePortsToOpen } from "./doctor-machine.ts";
import { checkNodeId } from "./doctor-node-id.ts";
import { checkAdvertisedHosts, checkPeers, checkRunningRelays, findRunningNodeId } from "./doctor-peers.ts";
import { checkPorts, findRunningHttpListener } from "./doctor-ports.ts";
import { checkRelays } from "./doctor-relays.ts";
import { type Check, failedBy, ok, warning } from "./doctor-rows.ts";
import { checkKerberos, checkTokenKeys } from "./doctor-sasl.ts";
import { checkHolderDevice, checkSideBucket, checkZoneBuckets } from "./doctor-sides.ts";
import { checkTables } from "./doctor-tables.ts";
import { checkTlsListeners } from "./doctor-tls.ts";
import { becomeOwnerOfData, enterService, pinPath } from "./doctor-user.ts";
import { askForVolume } from "./doctor-volume.ts";
import { checkZones } from "./doctor-zones.ts";

const LONGEST_RUN_MS = 10 * 60_000;

/** Resolves with the exit code; rejects with a Trouble for a configuration that is wrong. */
export async function runDoctor(options: StartOptions, output: OutputForm): Promise<number> {
  const configFile = pinPath(options.configFile);
  const ofService = enterService(configFile);
  const loaded = readBrokerConfig({ ...options, configFile });
  const ofUser = [...ofService, ...becomeOwnerOfData(loaded.config)];
  const resolved = await resolveRack(loaded).catch(keepTrouble);
  const { config, warnings } = resolved instanceof Trouble ? loaded : resolved;
  const clock = new SystemClock({ holdsProcess: true });
  const logger = new StructuredLogger({ clock, level: "error", format: "text", write: (line) => writeLine(2, line) });
  const world = makeSystemWorld(config, logger, endWithBug);
  const addon = loadAddon();
  // This timer only keeps the process alive during the checks. The object store client's retry timers do not, so the process could exit
  // while a retry is pending.
  const hold = clock.schedule(LONGEST_RUN_MS, () => {});
  const rows: Check[] = warnings.map(({ message, names, remedy }) =>
    warning("configuration", `${message}: ${names.join(", ")}`, remedy ?? "check the names if they are meant for Weir"),
  );
  rows.push(...ofUser);
  if (resolved instanceof Trouble) rows.push(failedBy("zone", resolved, "set broker.rack"));
  else if (config.rack !== undefined && config.rack !== loaded.config.rack) rows.push(ok("zone", `this machine is in ${config.rack}`));
  let step = "the object store";
  const wait = showWait(clock, () => `checking ${step}`);
  const store = await tryStore(config, world);
  step = "devices and addresses";
  const others: Check[] = [];
  const ownNodeIds = new Set<number>();
  const ownConfigs = listConfigs(config, await readDeviceOwners(config, () => world));
  for (const { message } of listMachineWarnings(config, ownConfigs.length))
    rows.push(warning("machine", message, "see docs/scaling.md#several-brokers-on-one-machine"));
  for (const [broker, own] of ownConfigs) {
    const found = await checkBroker(own, broker !== ownConfigs[0]![0], store, world, addon);
    const ofBroker = (row: Check): Check => (broker === undefined ? row : { ...row, broker });
    rows.push(...found.ofDevice.map(ofBroker));
    others.push(...found.ofNetwork.map(ofBroker));
    if (found.nodeId !== undefined) ownNodeIds.add(found.nodeId);
  }
  const configs = ownConfigs.map(([, own]) => own);
  rows.push(...(await checkRoomForWals(configs, world, rows)));
  rows.push(...store.rows.map((row) => warnOfMemory(row, config.objectStore)));
  const accessChange = store.image && findAuthorizerChange(config, store.image);
  if (accessChange !== undefined) rows.push(failedBy("authorizer", accessChange, ""));
  step = "buckets and zones";
  if (store.folder !== undefined) rows.push(...(await checkDirectRequests(config, world, store.folder)));
  if (store.clusterId !== undefined) rows.push(...(await checkSideBucket(config, world, store.clusterId)));
  const isRelaying = asksForRelaying(config, store.image);
  rows.push(...(await checkBucketRules(config, (rules) => rules.open(clock), isRelaying)));
  const brokers = Math.max(ownConfigs.length, store.image === undefined ? 0 : listServing(store.image).length);
  rows.push(...(await checkFindings(config, { brokers, isRelaying }, world)));
  if (store.clusterId !== undefined) rows.push(...(await checkZoneBuckets(config, world, store.clusterId)));
  rows.push(...(await checkZoneBucketRules(config, (rules) => rules.open(clock))));
  rows.push(...(await checkZones(config, world)));
  step = "the store and the catalog of tables";
  rows.push(...(await checkTables(config, world)));
  rows.push(...others, ...(await checkRelays({ configs, image: store.image, ownNodeIds }, world)), ...namePortsToOpen(configs));
  step = "the cloud and other brokers";
  rows.push(...(await checkCloud(config, world)));
  if (store.image !== undefined && isShared(config)) rows.push(...(await checkPeers(config, store.image, ownNodeIds, world)));
  if (store.image !== undefined) rows.push(...(await checkRunningRelays(store.image, world)));
  hold.cancel();
  wait[Symbol.dispose]();
  const hasSeveral = rows.some(({ broker }) => broker !== undefined);
  const table = (): string =>
    renderTable(
      [...(hasSeveral ? ["broker"] : []), "check", "verdict", "detail", "remedy"],
      rows.map((row) => [...(hasSeveral ? [row.broker ?? null] : []), row.check, row.verdict, row.detail, row.remedy]),
    );
  await printAll(output === "json" ? renderJson(rows) : table());
  return rows.some(({ verdict }) => verdict === "failed") ? 1 : 0;
}

/**
 * Runs the device and network checks for one broker of this machine. `isAdded` is false for the machine's first broker. The result's
 * `nodeId` is that broker's node id, if it is known.
 */
async function checkBroker(
  config: BrokerConfig,
  isAdded: boolean,
  { image, serverUrl, folder }: StoreFindings,
  world: World,
  addon: Addon,
) {
  const reached = new LiveConfig(config);
  await chooseAdvertisedHost(reached, world.routes, serverUrl);
  const device = await checkDevice(config, world, addon, folder);
  const runningNodeId = isShared(config) ? await findRunningNodeId(reached, image, world) : undefined;
  if (runningNodeId !== undefined) reached.assignNodeId(runningNodeId);
  const nodeId = runningNodeId ?? (config.isSet("node.id") || config.isSet("broker.id") ? config.nodeId : undefined);
  const hasDevice = getWalKind(config.wal).path !== undefined;
  const isRunning = hasDevice ? device.isRunning : runningNodeId !== undefined;
  const httpListener = isRunning ? await findRunningHttpListener(config, world) : undefined;
  const deviceRows = [...device.rows, ...(device.isRunning ? [await askForVolume(httpListener, world.askWeb)] : [])];
  const isDeviceUsable = deviceRows.every(({ verdict }) => verdict !== "failed");
  const ofDevice = [
    ...deviceRows,
    ...(isDeviceUsable ? await checkHolderDevice(config, world, addon, isRunning) : []),
    ...(await checkFileSystem(config, world)),
  ];
  const isVolatile = !hasDevice && config.walRemote === undefined;
  // With an in-memory object store, `weir doctor` has its own empty store and cannot see the broker's. So the broker's cluster id is
  // unknown.
  const clusterId = config.objectStore.keptIn === "memory" ? undefined : folder;
  const ofNetwork = [
    ...(isRunning || isVolatile ? [] : checkPorts(config, world.transport)),
    ...checkTlsListeners(reached, world.clock.wallMs()),
    ...(await checkAdvertised(reached, { clusterId, isRunning }, world)),
    ...(await checkTokenKeys(config, world)),
    ...(await checkKerberos(reached, world)),
    ...checkConsole(config, httpListener?.port),
    ...(await checkSingleSignOn(config, world)),
    ...(await checkConnect(config, world)),
    ...(spansMachines(config, image, world) ? await checkAdvertisedHosts(reached, world.routes) : []),
    ...checkRack(config, image, nodeId),
    ...(image === undefined || isRunning || !isDeviceUsable ? [] : await checkNodeId(config, image, isAdded, world)),
  ];
  return { ofDevice, ofNetwork, nodeId };
}

function isShared(config: BrokerConfig): boolean {
  return config.get("cluster.brokers") === "many";
}

/**
 * Returns whether the cluster runs on several machines. That is assumed if the WAL has a remote replica. Otherwise it is true if a serving
 * broker has registered another machine id than this machine's.
 */
function spansMachines(config: BrokerConfig, image: ClusterImage | undefined, world: World): boolean {
  if (config.walRemote !== undefined) return true;
  if (image === undefined || !isShared(config)) return false;
  const { machineId } = world.describeProcess(config);
  return listServing(image).some(({ nodeId }) => image.getMember(nodeId)?.machineId !== machineId);
}

interface StoreFindings {
  readonly rows: readonly Check[];
  readonly serverUrl?: string | undefined;
  /**
   * The name of the cluster's folder in the bucket. It is the cluster id, or a new id if there is no cluster yet. Unlike `clusterId`, it
   * needs no read of the metadata log.
   */
  readonly folder?: string | undefined;
  /**
   * The cluster id. It is set only for a cluster that several brokers may share, and only if its metadata log could be read or does not
   * exist yet.
   */
  readonly clusterId?: string;
  /** The cluster metadata. It is set only for an existing cluster that several brokers may share. */
  readonly image?: ClusterImage | undefined;
}

async function tryStore(config: BrokerConfig, world: World): Promise<StoreFindings> {
  try {
    const store = await world.openObjectStore();
    const rows = await checkStore(config.objectStore, store, world, world.crc32c);
    const cluster = rows[0]?.verdict === "ok" ? await tryCluster(config, store, world) : { rows: [] };
    const asked = rows[0]?.verdict === "ok" ? await checkAskedId(config, store, world) : [];
    const found = rows[0]?.verdict === "ok" ? await findClusterId({ ...world, store }).catch(ignoreTrouble) : undefined;
    await store.close();
    return { ...cluster, folder: found?.clusterId, rows: [...rows, ...asked, ...cluster.rows], serverUrl: store.serverUrl };
  } catch (error) {
    return { rows: [failedBy("bucket", error, "check object.store")] };
  }
}

async function tryCluster(config: BrokerConfig, store: ObjectStore, world: World): Promise<StoreFindings> {
  try {
    const { clusterId, exists } = await findClusterId({ ...world, store });
    const image = exists ? (await openAuditedCluster(store, world)).log.image : undefined;
    const rows = checkMigration(config, image);
    return isShared(config) || isSupervised(config) ? { rows, clusterId, image } : { rows };
  } catch (error) {
    return { rows: [failedBy("metadata log", error, "run `weir audit`")] };
  }
}

/** Returns the node id and the configuration of each broker that `weir start` would run. The id is undefined for a single broker. */
function listConfigs(config: BrokerConfig, owners: DeviceOwners): readonly (readonly [number | undefined, BrokerConfig])[] {
  const brokers = listBrokers(config, owners);
  return brokers.length === 0
    ? [[undefined, config]]
    : brokers.map(({ nodeId, overrides }) => [nodeId, buildConfig(config.values, overrides)]);
}
