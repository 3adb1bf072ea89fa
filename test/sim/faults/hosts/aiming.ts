/**
 * What aimed strikes share. An aimed strike leads to one interleaving for which a rule of docs/decisions/0017 exists, and which chance
 * reaches too seldom. It runs alone (`HostsPlan.takesTurns`), and gives up when the cluster takes another course.
 */
import { isInUse } from "../../../../src/metadata/takeovers/remote-wals.ts";
import type { RemoteWal } from "../../../../src/metadata/takeovers/takeover-state.ts";
import { parseSideKey, type SideKey } from "../../../../src/storage/wal/sides/bucket-keys.ts";
import { CLUSTER_STORE } from "../../../../src/storage/wal/sides/wal-side.ts";
import type { LogModel } from "../../checkers/history.ts";
import { TOPICS } from "../../workloads/logs/sim-logs.ts";
import { writeSteadily } from "../../workloads/zombies/steady-writer.ts";
import type { SimHost } from "../../world/sim-hosts.ts";
import type { StoreRequest } from "../../world/store-rules.ts";
import type { Stage } from "./stage.ts";

export type SideKind = "peer" | "cluster-bucket" | "second-bucket";

/** A broker that serves, leads some of the clients' logs, and has a remote side. */
export interface Victim {
  readonly host: SimHost;
  readonly nodeId: number;
  readonly walId: string;
}

export function getSideKind({ side: { place } }: RemoteWal): SideKind {
  if (place.kind === "peer") return "peer";
  return place.store === CLUSTER_STORE ? "cluster-bucket" : "second-bucket";
}

export function listLedLogs({ hosts, clients }: Stage, host: SimHost): readonly LogModel[] {
  return [...clients.history.logs.values()].filter((log) => TOPICS.includes(log.topic) && hosts.tryFindOwner(log) === host);
}

/** The excuse of a strike for which `tryPickVictim` has found nobody. */
export const NO_VICTIM = "the cluster was not whole, or no broker qualified";

/** Waits until all brokers serve, and one of them qualifies. */
export async function tryPickVictim(stage: Stage, qualifies: (host: SimHost, side: SideKind) => boolean): Promise<Victim | undefined> {
  const list = (): Victim[] =>
    stage.hosts.hosts.flatMap((host) => {
      const broker = stage.hosts.tryGetRegistration(host);
      const remoteWal = broker && stage.image.getRemoteWal(broker.walId);
      const isFit = remoteWal !== undefined && qualifies(host, getSideKind(remoteWal)) && listLedLogs(stage, host).length > 0;
      return broker !== undefined && isFit ? [{ host, nodeId: broker.nodeId, walId: broker.walId }] : [];
    });
  const isReady = (): boolean => stage.hosts.isWhole && stage.pool.isFull && stage.hosts.listLeftovers().length === 0 && list().length > 0;
  return (await stage.until(isReady, 12_000)) ? stage.random.pick(list()) : undefined;
}

/** A patient client writes to the victim until `end` resolves. */
export function keepWriting(stage: Stage, { host }: Victim, end: Promise<unknown>): void {
  const { clients } = stage;
  let isOver = false;
  void end.then(() => {
    isOver = true;
  });
  const writing = writeSteadily(clients.place("steady-writer"), host.address, listLedLogs(stage, host), () => isOver || clients.isHealed());
  clients.begin(`steady-writer-${stage.nowMs}`, writing);
}

export function untilRetired(stage: Stage, { walId }: Victim, withinMs: number): Promise<boolean> {
  return stage.until(() => !isInUse(stage.image.getRemoteWal(walId)), withinMs);
}

/** Resolves at the moment at which a slot lists such a side for the victim. False: none has in time. */
export async function untilListed(stage: Stage, { walId }: Victim, kind: SideKind, withinMs: number): Promise<boolean> {
  const isListed = (): true | undefined => {
    const remoteWal = stage.image.getRemoteWal(walId);
    return (remoteWal !== undefined && getSideKind(remoteWal) === kind) || undefined;
  };
  return (isListed() ?? (await stage.next(stage.hosts.imageListeners, isListed, withinMs))) === true;
}

/** Of a request that creates the header or commits of a side of this WAL. Undefined for every other request, also for a fence. */
export function tryParsePut({ operation, key, bytes }: StoreRequest, { walId }: Victim): SideKey | undefined {
  const parsed = operation === "createOnce" && bytes?.length !== 0 ? parseSideKey(key.slice(key.indexOf("/") + 1)) : undefined;
  return parsed?.walId === walId ? parsed : undefined;
}

/** The host is lost and replaced. Resolves when its WAL is retired. */
export async function loseAndAwait(stage: Stage, victim: Victim): Promise<void> {
  stage.pool.replace(victim.host, 0);
  await untilRetired(stage, victim, 20_000);
}
