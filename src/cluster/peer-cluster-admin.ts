/**
 * Administers the cluster from any broker. A request about a partition goes to its owner, and reports are collected from all brokers. A
 * broker that does not respond in time is left out, so that the others can be inspected and moved while it is unhealthy.
 */

import type { Clock } from "../base/clock.ts";
import { ignoreTrouble } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import type { Config, SideBucket, WalRemoteConfig } from "../config/config.ts";
import { usesZoneBuckets } from "../config/wal-kinds.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { MemoryStorage } from "../machine/memory-storage.ts";
import { FAULT_MARKS, hasMark, isLeaving, isOutOfReach } from "../metadata/balance/marks.ts";
import { isRunning, listServing, statusOf } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import { SUPPORTED_FEATURES, type SupportedFeature } from "../metadata/features.ts";
import { nameMachines } from "../metadata/machines.ts";
import { isInUse } from "../metadata/takeovers/remote-wals.ts";
import { type PeerCall, peerCall } from "../peer/peer-call.ts";
import { isAnswering, type PeerNetwork } from "../peer/peer-network.ts";
import type { BalanceReport, BalanceRequest } from "../protocol/balance-report.ts";
import type { WalReport } from "../protocol/broker-report.ts";
import type { WalWait } from "../protocol/waits/wal-wait.ts";
import type { StreamId } from "../storage/types.ts";
import type { AuthorizerMode } from "./access-watch.ts";
import type { BrokerCondition, BrokerReport, ClusterAdmin, MoveOutcome, MoveRequest, OngoingMove } from "./cluster-admin.ts";
import { listPeers } from "./membership.ts";
import type { MoveQueue, PartitionMove } from "./moves/move-queue.ts";
import type { SideManager } from "./sides/side-manager.ts";
import type { OfflinePartitions } from "./takeover/offline-partitions.ts";
import { findWalWait, type KnownWait } from "./takeover/wal-waits.ts";
import { isAnswered, nameWal, reportWals } from "./wal-report.ts";

interface Build {
  readonly version: string;
  readonly commit: string;
}

export interface ClusterAdminOptions extends Pick<ClusterAdmin, "describeBalance" | "uploadTopics"> {
  readonly metadata: BrokerMetadata;
  readonly peers: PeerNetwork;
  readonly moves: MoveQueue;
  readonly offline: Pick<OfflinePartitions, "isDown">;
  /** Lists the WALs of failed brokers whose failover this broker knows about, each with what the failover is waiting for. */
  readonly listWaits: () => readonly KnownWait[];
  /**
   * Reads the note that a starting broker leaves in the bucket while it cannot recover this WAL yet (`takeover/start-notes.ts`). The note
   * says what that broker is waiting for. Resolves with undefined if there is none.
   */
  readonly readStartNote: (walId: string) => Promise<WalWait | undefined>;
  readonly nodeId: number;
  readonly clock: Clock;
  readonly build: Build;
  /** Returns the share of time in which the event loop was recently busy, or undefined if it is unknown. */
  readonly readBusyShare: () => number | undefined;
  /** This broker's authorizer mode. */
  readonly stance: AuthorizerMode;
  /** Returns why the remote replica of this broker's WAL is where it is, and what keeps it from moving to a better place. */
  readonly explainSide?: () => Pick<SideManager, "reason" | "obstacle"> | undefined;
  readonly inMemory?: MemoryStorage | undefined;
  readonly config: Pick<Config, "objectStore" | "walRemote" | "zoneBuckets">;
}

interface Status {
  readonly slot: number;
  readonly features: readonly SupportedFeature[];
  readonly startedAtMs: number;
  readonly moves: readonly PartitionMove[];
  readonly isLeaving: boolean;
  /** The broker's authorizer mode. */
  readonly stance: string;
  /**
   * The broker's configured remote WAL replica. On the wire, `express:` is `isExpress`, and `auto:` is `auto`. Beside `auto`, the sender
   * sets `isExpress` if it uses zone buckets, and otherwise this field with the kind `peer`.
   */
  readonly walRemote?: Exclude<WalRemoteConfig, SideBucket> | Omit<Extract<WalRemoteConfig, SideBucket>, "headerOptions">;
  readonly isExpress?: true;
  readonly auto?: { readonly reason?: string | undefined };
  /** Why the WAL's remote replica stays on a slow or cordoned broker. */
  readonly sideObstacle?: string | undefined;
  /** The version and git commit of Weir that the broker runs. */
  readonly build: Build;
  /** The share of time in which the broker's event loop is busy. */
  readonly busyShare?: number | undefined;
  /** The WALs of failed brokers whose failover the broker knows about, each with what the failover is waiting for. */
  readonly waits: readonly KnownWait[];
  /** Which of the broker's storage paths are on a file system in memory. */
  readonly inMemory?: MemoryStorage | undefined;
}

/**
 * A leader's reply to a request to start or cancel a partition's move. "idle" means that there was no move to cancel. "elsewhere" means
 * that another broker leads the partition by now.
 */
type OwnerAnswer = "accepted" | "idle" | "elsewhere";

/** Asks the owner of partitions to start or cancel their moves. The reply is in the order of the request. */
export const REASSIGN = peerCall<readonly MoveRequest[], readonly OwnerAnswer[]>("reassign");
/** Asks a broker for the part of its status that is not in the metadata log, such as its start time and its queued partition moves. */
export const STATUS = peerCall<null, Status>("status");

/**
 * The maximum number of attempts to send a reassignment request to a partition's leader. A broker that no longer leads the partition
 * replies "elsewhere". The sender then catches up with the metadata log, and tries the new leader.
 */
const MAX_ROUNDS = 3;
/** The maximum wait for a broker's status, whatever the client's deadline is. */
const STATUS_WITHIN_MS = 2_000;
/** When `describeBrokers` collects the brokers' status, it skips a broker that has not responded to pings for this long. */
const KNOWN_SILENT_MS = 1_000;

export class PeerClusterAdmin implements ClusterAdmin {
  readonly #options: ClusterAdminOptions;
  readonly #startedAtMs: number;

  constructor(options: ClusterAdminOptions) {
    this.#options = options;
    this.#startedAtMs = options.clock.wallMs();
    options.peers.handle(REASSIGN, async (_from, requests) => this.#takeMoves(requests));
    options.peers.handle(STATUS, async () => this.#describeSelf());
  }

  /**
   * The broker that clients are told is the controller. Normally that is the broker that last wrote to the metadata log. But that broker
   * may be dead, because a failover writes to the log in the failed broker's name. So if it does not respond, this broker names itself.
   */
  get controllerNodeId(): number {
    const { metadata, peers, nodeId } = this.#options;
    const { controllerNodeId } = metadata.image;
    const chosen = isAnswering(peers.getState(controllerNodeId)) ? controllerNodeId : nodeId;
    return this.#findStandIn(chosen) ?? chosen;
  }

  isDown(nodeId: number): boolean {
    return this.#options.offline.isDown(nodeId) || this.#findStandIn(nodeId) !== undefined;
  }

  /**
   * Returns another broker to list in Metadata responses instead of the broker `nodeId`. That is done if `nodeId` has no partitions, and is
   * either leaving or unreachable for clients. Clients refresh their metadata when its last partitions move, and then perhaps not again for
   * minutes. They would keep its address, and time out on it once its machine is gone.
   */
  #findStandIn(nodeId: number): number | undefined {
    const { metadata, offline } = this.#options;
    const { image } = metadata;
    const isEmptied = (broker: BrokerState): boolean =>
      !image.hasPartitionsOf(broker.walId) && (isLeaving(image, broker) || isOutOfReach(image, broker));
    const asked = image.getBroker(nodeId);
    if (asked === undefined || !isEmptied(asked)) return undefined;
    return listServing<BrokerState>(image).find((other) => !isEmptied(other) && !offline.isDown(other.nodeId))?.nodeId;
  }

  async move(requests: readonly MoveRequest[], deadlineMs: number): Promise<readonly MoveOutcome[]> {
    const { metadata, nodeId } = this.#options;
    const outcomes = new Map<MoveRequest, MoveOutcome>();
    let left = requests;
    for (let round = 0; round < MAX_ROUNDS && left.length > 0; round++) {
      if (round > 0) await metadata.reach(metadata.image.slot + 1);
      const ownerOf = ({ topicId, partition }: MoveRequest): number => metadata.image.getPartition(topicId, partition)?.ownerNodeId ?? -1;
      const work = [...Map.groupBy(left, ownerOf)].map(async ([owner, asked]) => {
        // The deadline also applies if this broker is the leader, because `#takeMoves` waits while one of the partitions is being moved.
        const answers = await (owner === nodeId
          ? withDeadline(this.#options.clock, deadlineMs, this.#takeMoves(asked))
          : this.#ask(owner, REASSIGN, asked, deadlineMs));
        for (const [index, request] of asked.entries()) {
          const answer = answers?.[index] ?? "unreachable";
          if (answer !== "elsewhere") outcomes.set(request, answer);
        }
      });
      await Promise.all(work);
      left = left.filter((request) => !outcomes.has(request));
    }
    return requests.map((request) => outcomes.get(request) ?? "unreachable");
  }

  async listMoves(deadlineMs: number): Promise<readonly OngoingMove[]> {
    const statuses = await this.#askAll(deadlineMs);
    return [...statuses].flatMap(([fromNodeId, { moves }]) => moves.map((move) => ({ ...move, fromNodeId })));
  }

  async describeBrokers(deadlineMs: number): Promise<readonly BrokerReport[]> {
    const { metadata, peers } = this.#options;
    const statuses = await this.#askAll(deadlineMs, (nodeId) => (peers.getState(nodeId)?.silentMs ?? 0) < KNOWN_SILENT_MS);
    const { image } = metadata;
    const brokers = image
      .brokers()
      .filter(({ nodeId }) => !image.isGone(nodeId))
      .sort((left, right) => left.nodeId - right.nodeId);
    const machines = nameMachines(image);
    return brokers.map((broker) => {
      const { nodeId, walId } = broker;
      const status = statuses.get(nodeId);
      const walPlace = nameWal(image, broker, this.#options.config.objectStore.vendor, status?.isExpress);
      const condition = conditionOf(broker, status);
      const { startedAtMs, slot, features, build, busyShare, waits, sideObstacle, inMemory } = status ?? {};
      const [walRemote, sideReason] = [status && readWalRemote(status), status?.auto?.reason];
      const formatLevel = image.getMember(nodeId)?.formatLevel;
      const ofWal = { walId, walPlace, walRemote, sideReason, sideObstacle, waits };
      return {
        nodeId,
        condition,
        ...ofWal,
        formatLevel,
        startedAtMs,
        slot,
        features,
        build,
        busyShare,
        inMemory,
        machine: machines.get(nodeId),
      };
    });
  }

  async describeWals(brokers: readonly BrokerReport[]): Promise<ReadonlyMap<number, WalReport>> {
    const { metadata, config, readStartNote } = this.#options;
    const { image } = metadata;
    const awaited = brokers.filter(
      (each) => !isAnswered(each) && isInUse(image.getRemoteWal(each.walId)) && image.hasPartitionsOf(each.walId),
    );
    const noted = await Promise.all(awaited.map(async ({ walId }) => ({ walId, wait: await readStartNote(walId) })));
    const evidence = {
      image,
      known: [...brokers.flatMap(({ waits = [] }) => waits), ...noted.filter((note): note is KnownWait => note.wait !== undefined)],
      upNodeIds: brokers.filter(isAnswered).map(({ nodeId }) => nodeId),
      reportingNodeIds: brokers.filter(({ waits }) => waits !== undefined).map(({ nodeId }) => nodeId),
    };
    return reportWals(image, config.objectStore, brokers, config.zoneBuckets, (nodeId, walId) => findWalWait(evidence, nodeId, walId));
  }

  async listStances(deadlineMs: number): Promise<ReadonlyMap<number, string>> {
    return new Map([...(await this.#askAll(deadlineMs))].map(([nodeId, { stance }]) => [nodeId, stance]));
  }

  describeBalance(question: BalanceRequest, deadlineMs: number): Promise<BalanceReport<StreamId> | undefined> {
    return this.#options.describeBalance(question, deadlineMs);
  }

  uploadTopics(topicIds: readonly string[], deadlineMs: number): Promise<void> {
    return this.#options.uploadTopics(topicIds, deadlineMs);
  }

  async keepEmpty(nodeId: number, isKeptEmpty: boolean, deadlineMs: number): Promise<string | undefined> {
    const { metadata } = this.#options;
    const broker = metadata.image.getBroker(nodeId);
    if (broker === undefined || !isRunning(broker)) return `broker ${nodeId} is not running`;
    if (isKeptEmpty) return metadata.mark(broker, "operator", deadlineMs);
    // Uncordoning also removes the cordons that were set for faults, because the operator is assumed to have fixed the cause. If not, the
    // broker is cordoned again.
    const marks = ["operator" as const, ...FAULT_MARKS.filter((mark) => hasMark(metadata.image, broker, mark))];
    return (await Promise.all(marks.map((mark) => metadata.unmark(broker, mark, deadlineMs)))).find((refusal) => refusal !== undefined);
  }

  removeBroker(nodeId: number, deadlineMs: number): Promise<string | undefined> {
    return this.#options.metadata.removeBroker(nodeId, deadlineMs);
  }

  #describeSelf(): Status {
    const { metadata, moves } = this.#options;
    const { isClosed: isLeaving } = moves;
    return {
      slot: metadata.image.slot,
      features: SUPPORTED_FEATURES,
      startedAtMs: this.#startedAtMs,
      moves: moves.list(),
      isLeaving,
      busyShare: this.#options.readBusyShare(),
      waits: this.#options.listWaits(),
      sideObstacle: this.#options.explainSide?.()?.obstacle,
      stance: this.#options.stance,
      inMemory: this.#options.inMemory,
      ...this.#describeWalRemote(),
      build: this.#options.build,
    };
  }

  #describeWalRemote(): Pick<Status, "walRemote" | "isExpress" | "auto"> {
    const { config, explainSide } = this.#options;
    const { walRemote } = config;
    const reason = explainSide?.()?.reason;
    if (walRemote?.kind === "bucket") {
      const { headerOptions: _, ...shared } = walRemote;
      return { walRemote: shared };
    }
    if (walRemote?.kind !== "auto") return walRemote === undefined ? {} : usesZoneBuckets(config) ? { isExpress: true } : { walRemote };
    return { auto: { reason }, ...(usesZoneBuckets(config) ? { isExpress: true } : { walRemote: { kind: "peer" } }) };
  }

  async #takeMoves(requests: readonly MoveRequest[]): Promise<readonly OwnerAnswer[]> {
    const { moves, metadata, nodeId } = this.#options;
    const answers = await Promise.all(
      requests.map(async ({ topicId, partition, toNodeId, isDrain }): Promise<OwnerAnswer> => {
        if (toNodeId !== undefined) return (await moves.start({ topicId, partition, toNodeId }, isDrain)) ? "accepted" : "elsewhere";
        if (await moves.cancel({ topicId, partition })) return "accepted";
        return metadata.image.getPartition(topicId, partition)?.ownerNodeId === nodeId ? "idle" : "elsewhere";
      }),
    );
    await moves.pinStaying(requests.filter(({ toNodeId, isDrain }) => toNodeId === nodeId && !isDrain));
    return answers;
  }

  /** Returns the status of this broker and of all others that respond, by node id. */
  async #askAll(deadlineMs: number, isAsked: (nodeId: number) => boolean = () => true): Promise<ReadonlyMap<number, Status>> {
    const { metadata, nodeId } = this.#options;
    const statuses = new Map([[nodeId, this.#describeSelf()]]);
    const asked = listPeers(metadata.image, nodeId).filter((peer) => isAsked(peer.nodeId));
    const work = asked.map(async (peer) => {
      const status = await this.#ask(peer.nodeId, STATUS, null, Math.min(deadlineMs, STATUS_WITHIN_MS));
      if (status !== undefined) statuses.set(peer.nodeId, status);
    });
    await Promise.all(work);
    return statuses;
  }

  /** Sends a request to another broker. Resolves with undefined if the request fails or times out. */
  async #ask<Request, Reply>(
    toNodeId: number,
    call: PeerCall<Request, Reply>,
    request: NoInfer<Request>,
    deadlineMs: number,
  ): Promise<Reply | undefined> {
    return this.#options.peers.request(toNodeId, call, request, deadlineMs).catch(ignoreTrouble);
  }
}

function conditionOf(broker: BrokerState, status: Status | undefined): BrokerCondition {
  const logged = statusOf(broker);
  if (logged === "left") return "left";
  if (logged === "signed-off") return "stopped";
  if (status === undefined) return "silent";
  return status.isLeaving ? "draining" : "serving";
}

function readWalRemote({ auto, isExpress, walRemote }: Status): WalRemoteConfig | undefined {
  if (auto !== undefined) return { kind: "auto" };
  return isExpress ? { kind: "express" } : walRemote;
}
