/**
 * Uploads the WALs that are left over on this machine after the setting `brokers` was lowered. The machine's first broker does that in step
 * 4 of its start. For example, a machine with three brokers crashes, and is started with two. The file `wal-3` then has the newest records
 * of the third broker, and the WAL replicas that the third broker held for other machines.
 *
 * A file with the right header could still be an old copy. So a WAL is used only if its broker last ran on this machine. That broker must
 * also be dead: either its process is known to be gone, or it ignores a request in the metadata log to prove that it is alive. Nothing is
 * deleted or formatted.
 */
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import { getWalKind, tryWalKindAt } from "../../config/wal-kinds.ts";
import { findOccupation, occupiedTrouble } from "../../controller/sole-broker.ts";
import { WAL_IN_USE_EXIT_CODE } from "../../machine/evacuator-process.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import { needsMigration } from "../../metadata/cluster-format.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { isRebootOf } from "../../metadata/maps/reboots.ts";
import type { WalHeader } from "../../storage/wal/wal-format.ts";
import { saveRemains } from "../search/save-remains.ts";
import { peekHeader } from "../search/wal-search.ts";
import type { StartRetry } from "./start-retry.ts";
import { holdsRecords, isDeviceNeeded, isUnknownWal, type RenewalStep } from "./wal-renewal.ts";

/** The WAL locations that the configuration of a machine names, each as `file:PATH` or `block:PATH`. */
export interface MachineWals {
  /** The WAL location of each broker that is started on this machine. */
  readonly used: readonly string[];
  /** The listed devices for which no broker is started. */
  readonly spare: readonly string[];
}

interface SurplusWal {
  readonly place: string;
  readonly header: WalHeader;
  readonly nodeId: number;
}

/** A leftover WAL of this machine that could not be uploaded. While it is needed, a stop must not end with exit code 0. */
export interface KeptWal {
  readonly place: string;
  /** It can become false while the broker runs, as after `weir wal evacuate` or `weir wal abandon`. */
  isNeeded(image: ClusterImage): boolean;
}

export interface SurplusOutcome {
  /** The node ids of the brokers whose WALs are no longer needed. */
  readonly retiredIds: readonly number[];
  readonly kept: readonly KeptWal[];
}

/**
 * The timeout for the child process that uploads a leftover WAL (the evacuator). If it writes no entry to the metadata log for this long,
 * it is stopped, so that it cannot keep this broker from starting.
 */
const STALL_MS = 60_000;

/**
 * Uploads the WALs on this machine for which no broker is started any more. A failed upload does not fail the start, because this
 * broker's own partitions must not wait for it.
 */
export async function retireSurplusWals(step: RenewalStep, wals: MachineWals, retry: StartRetry): Promise<SurplusOutcome> {
  const kept: KeptWal[] = [];
  const found = await findSurplus(step, wals, kept);
  const retired = await Promise.all(
    found.map((wal) =>
      retire(step, wal, retry).catch((error: unknown) => {
        const { code, message } = keepTrouble(error);
        // A locked WAL is not reported, because it is in use by a broker that was started separately.
        if (code === "wal-device-busy") return false;
        reportNeeded(step, wal.place, message);
        kept.push({ place: wal.place, isNeeded: (image) => isDeviceNeeded(image, wal.header) });
        return false;
      }),
    ),
  );
  return { retiredIds: found.filter((_, index) => retired[index]).map(({ nodeId }) => nodeId), kept };
}

/**
 * Rejects with "cluster-occupied" before a migration, so that a start with a wrong `node.id` changes nothing. The registration checks that
 * too, but later. A former broker of this machine is left to that check, because its WAL is uploaded in between.
 */
export async function refuseOccupiedMigration(step: RenewalStep): Promise<void> {
  const { image, nodeId, clusterStore } = step.cluster;
  if (!needsMigration(image) || step.config.get("cluster.brokers") === "many") return;
  const neighbourIds = listFormerNeighbours(step).map((neighbour) => neighbour.nodeId);
  const occupation = findOccupation(image, nodeId, neighbourIds);
  if (occupation !== undefined && !neighbourIds.includes(occupation.by.nodeId))
    throw await occupiedTrouble(occupation, nodeId, clusterStore);
}

/** Returns the leftover WALs that can be uploaded, and adds those that cannot to `kept`. */
async function findSurplus(step: RenewalStep, wals: MachineWals, kept: KeptWal[]): Promise<readonly SurplusWal[]> {
  const { config, world, cluster } = step;
  const { image } = cluster;
  if (getWalKind(config.wal).path === undefined) return [];
  const neighbours = listFormerNeighbours(step);
  const headers = await readUnusedHeaders(step, wals, neighbours);
  if (headers.size === 0) return [];
  // Also read the headers of the WALs that are in use, and skip their node ids below. One device can have several names, so a path that
  // looks unused may lead to a WAL that is in use.
  const usedHeaders = await Promise.all(wals.used.map((place) => peekHeader(world, place)));
  const seenIds = new Set([
    cluster.nodeId,
    ...usedHeaders.map((header) => (header instanceof Trouble ? undefined : header?.claimedBy?.nodeId)),
  ]);
  return [...headers].flatMap(([place, header]) => {
    if (header instanceof Trouble) {
      const owners = neighbours.filter(({ nodeId }) => image.getMember(nodeId)?.walPlace === place);
      const isNeeded = (present: ClusterImage): boolean => owners.some(({ walId }) => holdsRecords(present, walId));
      if (!isNeeded(image)) return [];
      reportNeeded(step, place, header.message);
      kept.push({ place, isNeeded });
      return [];
    }
    if (header.claimedBy?.clusterId !== image.clusterId || seenIds.has(header.claimedBy.nodeId)) return [];
    const { nodeId } = header.claimedBy;
    seenIds.add(nodeId);
    if (isUnknownWal(image, header)) {
      const reason = "the metadata log does not know its WAL, so it may have records that are not in the object store";
      reportNeeded(step, place, reason, "check object.store; `weir wal verify` shows what the WAL holds");
      kept.push({ place, isNeeded: () => true });
      return [];
    }
    const isOfMachine = image.getBroker(nodeId) === undefined || neighbours.some((neighbour) => neighbour.nodeId === nodeId);
    if (isOfMachine) return [{ place, header, nodeId }];
    if (isDeviceNeeded(image, header)) reportNeeded(step, place, `broker ${nodeId} last ran on another machine, so it may be an old copy`);
    return [];
  });
}

/**
 * Lists the registered brokers that last ran on this machine, which is identified by its boot id. Two boots count: the current one, and the
 * one in which this broker's WAL was last used.
 */
function listFormerNeighbours({ config, world, cluster: { image, previous }, header }: RenewalStep): readonly BrokerState[] {
  const getBootId = (nodeId: number): string => image.getMember(nodeId)?.machineId ?? "";
  const ownIds = [world.describeProcess(config).machineId, previous?.walId === header.walId ? getBootId(previous.nodeId) : ""];
  const isOwn = (bootId: string): boolean => bootId !== "" && ownIds.some((ownId) => bootId === ownId || isRebootOf(image, bootId, ownId));
  return image.brokers().filter(({ nodeId }) => isOwn(getBootId(nodeId)));
}

/**
 * Reads the headers of the WALs on this machine that no broker uses, and returns them by location. These WALs are the spare devices and the
 * surplus files, such as `wal-3` on a machine with two brokers.
 */
async function readUnusedHeaders(
  { config, world, cluster: { image } }: RenewalStep,
  { used, spare }: MachineWals,
  neighbours: readonly BrokerState[],
): Promise<ReadonlyMap<string, WalHeader | Trouble>> {
  const ownPlace = world.describeProcess(config).walPlace;
  const headers = new Map<string, WalHeader | Trouble>();
  const tryRead = async (place: string | undefined): Promise<boolean> => {
    const header = place === undefined ? undefined : await peekHeader(world, place);
    if (place !== undefined && header !== undefined) headers.set(place, header);
    return header !== undefined && !(header instanceof Trouble);
  };
  for (let index = used.length; await tryRead(tryWalKindAt(ownPlace)?.deriveForBroker(index)?.describe());) index++;
  // Also read the WAL locations that this machine's former brokers registered. A device may have been removed from the configuration, and
  // the numbered WAL files may have a gap.
  const registered = neighbours
    .map(({ nodeId, walId }) => ({ place: image.getMember(nodeId)?.walPlace ?? "", walId }))
    .filter(({ place }) => place.startsWith("block:") || place.replace(/-\d+$/, "") === ownPlace);
  const isUnread = (place: string): boolean => !headers.has(place) && !used.includes(place);
  for (const place of [...spare, ...registered.map(({ place }) => place)]) if (isUnread(place)) await tryRead(place);
  // An unreadable WAL is an error only if it has no remote replica, from which it could be recovered.
  for (const { place, walId } of registered)
    if (isUnread(place) && image.getRemoteWal(walId) === undefined)
      headers.set(place, failed("it is missing, or its WAL header is damaged"));
  return headers;
}

/**
 * Uploads a leftover WAL for which no broker is started. It also uploads the replicas of other WALs on the same device. Returns false if
 * the WAL's broker is alive after all. Rejects with a `Trouble` error.
 */
async function retire({ world, cluster }: RenewalStep, { place, header, nodeId }: SurplusWal, retry: StartRetry): Promise<boolean> {
  const { walId } = header;
  const { clock, logger, evacuators } = world;
  await retry.run("uploading the replicas beside a surplus WAL", () => saveRemains(place, cluster, world));
  const broker = cluster.image.getBroker(nodeId);
  if (broker?.walId !== walId && holdsRecords(cluster.image, walId)) throw failed(`broker ${nodeId} has used another WAL since`);
  if (broker?.walId === walId && (isRunning(broker) || holdsRecords(cluster.image, walId))) {
    logger.info("broker.waiting", `the records that broker ${nodeId} left in ${place} are uploaded, because no broker is started for it`, {
      walId,
    });
    const stall = new AbortController();
    let timer = clock.schedule(STALL_MS, () => stall.abort());
    const onNews = (): void => {
      timer.cancel();
      timer = clock.schedule(STALL_MS, () => stall.abort());
    };
    const order = { nodeId, devicePlace: place, doubtsDevice: true, mayLeaveUnassigned: true, witness: { nodeId: cluster.nodeId } };
    const parent = { onNews, onStatus: () => {}, relay: async () => undefined };
    const exitCode = await evacuators.evacuate(order, parent, stall.signal).finally(() => timer.cancel());
    if (exitCode === WAL_IN_USE_EXIT_CODE) return false;
    if (exitCode !== 0) throw failed(stall.signal.aborted ? "its upload made no progress" : `its upload ended with exit code ${exitCode}`);
    await retry.run("reading the metadata log", () => cluster.log.readToEnd());
  }
  // If the broker's registration no longer names this WAL, the WAL may have been abandoned without an upload. The message must then not
  // claim that its records are in the object store.
  const state = broker?.walId === walId ? "its records are in the object store" : "the cluster no longer uses its WAL";
  logger.info("wal.surplus", `no broker is started for ${place}; ${state}, so it may be deleted`, { walId, nodeId });
  return true;
}

function reportNeeded(
  { world }: RenewalStep,
  place: string,
  reason: string,
  remedy = `raise \`brokers\` again, or run \`weir wal evacuate --device ${tryWalKindAt(place)?.path}\``,
): void {
  world.logger.error("wal.surplus-needed", `no broker is started for ${place}, which must be kept: ${reason}`, { remedy });
}

const failed = (message: string): Trouble => new Trouble({ code: "wal-still-needed", message, retryable: false });
