/**
 * Notices that another broker of this machine has ended, and has its partitions given to the living ones.
 *
 * A broker is suspected when its connection is lost or a ping is not answered. That alone moves nothing: a process that runs is left alone, however busy it is.
 * One that stays stopped (SIGSTOP) is ended first. When it is gone, the living broker with the lowest node id starts the evacuation (`evacuation.ts`), the next
 * one a second later, and so on, unless one says that it is at work. All of them may be wrong: the evacuation needs the lock of the WAL, which ends with its
 * process.
 *
 * The two brokers that come first keep a process ready for it, so there is one whichever broker ends.
 *
 * Nothing runs here while no other broker is registered.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { type Neighbours, WAL_IN_USE_EXIT_CODE } from "../../machine/neighbours.ts";
import { findRemoteWalTrouble } from "../../machine/network-file-system.ts";
import { hasLeft, isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { MemberInfo } from "../../metadata/record-parts.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import { listPeers, tellNewSlot } from "../membership.ts";
import { StopWatch } from "../../machine/stopped-processes.ts";

/** Says that the sender is taking over the broker `nodeId`. */
export const TAKEOVER = peerCall<{ readonly nodeId: number }, void>("takeover");

export interface PeerWatchOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "newestSlot" | "onChange" | "reach">;
  readonly peers: Pick<PeerNetwork, "getState" | "onLost" | "tell" | "handle">;
  readonly neighbours: Neighbours;
  readonly findNetworkFileSystem: (path: string) => Promise<string | undefined>;
  readonly nodeId: number;
  /** `takeover.standby.enable` */
  readonly hasStandby: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

interface Suspect {
  readonly brokerEpoch: number;
  readonly sinceMs: number;
  nextTryMs: number;
  failures: number;
  isRunning: boolean;
  isToldOf: boolean;
}

const TICK_MS = 250;
/** A ping that waits so long is suspicious. */
const SILENCE_MS = 1_500;
/** A suspect that has not run for so long is ended. */
const STOPPED_MS = 1_500;
/** A broker that we have never reached may be starting, or we are. */
const FIRST_CONTACT_MS = 1_500;
/** One that has stopped as the last of the cluster may be coming back now. */
const COMING_BACK_MS = 3_000;
/** For each living broker with a lower node id. */
const RANK_DELAY_MS = 1_000;
/** Another broker that takes over says so at every tick. Silent for so long, it has ended too. */
const TAKEOVER_NEWS_MS = 2_000;
const STANDBY_BROKERS = 2;
/** After a start or a takeover, clients need the processor more than the next standby does. */
const STANDBY_AFTER_MS = 2_000;
const LOCKED_PAUSE_MS = 200;
const FAILURE_PAUSE_MS = 1_000;
const MAX_PAUSE_MS = 30_000;

export class PeerWatch {
  private readonly options: PeerWatchOptions;
  private readonly suspects = new Map<number, Suspect>();
  /** Node id -> epoch of the registration whose process was lost. A later one may be starting. */
  private readonly lost = new Map<number, number>();
  /** Node id -> how long it is left to the broker that takes over from it. */
  private readonly leftUntilMs = new Map<number, number>();
  private readonly stops: StopWatch;
  private readonly takeovers: { add(value: number): void };
  private timer: TimerHandle | undefined;
  private standbyFromMs: number;
  private isClosed = false;

  constructor(options: PeerWatchOptions) {
    this.options = options;
    this.stops = new StopWatch(options.neighbours, options.clock);
    this.standbyFromMs = options.clock.monotonicMs() + STANDBY_AFTER_MS;
    const { peers, metadata, metrics } = options;
    this.takeovers = metrics.counter("weir_takeovers_total", "Dead brokers whose partitions this broker has had handed over.");
    peers.onLost((nodeId) => {
      const broker = metadata.image.getBroker(nodeId);
      if (broker !== undefined) this.lost.set(nodeId, broker.brokerEpoch);
      this.look();
    });
    peers.handle(TAKEOVER, async (_from, { nodeId }) => {
      this.leftUntilMs.set(nodeId, options.clock.monotonicMs() + TAKEOVER_NEWS_MS);
    });
    metadata.onChange(() => this.arrange());
    this.arrange();
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    this.options.neighbours.standBy(undefined);
  }

  /** Other registrations that have not ended. */
  private listOthers(): readonly BrokerState[] {
    const { metadata, nodeId } = this.options;
    return metadata.image.brokers().filter((broker) => broker.nodeId !== nodeId && !hasLeft(broker));
  }

  private arrange(): void {
    if (this.isClosed || this.timer !== undefined || this.listOthers().length === 0) return;
    this.timer = this.options.clock.schedule(TICK_MS, () => {
      this.timer = undefined;
      this.look();
      this.keepStandby();
      this.arrange();
    });
  }

  private keepStandby(): void {
    const { metadata, neighbours, nodeId, clock, hasStandby } = this.options;
    if (!hasStandby) return;
    if ([...this.suspects.values()].some(({ isRunning }) => isRunning)) this.standbyFromMs = clock.monotonicMs() + STANDBY_AFTER_MS;
    const near = this.listOthers().filter((other) => {
      const member = metadata.image.getMember(other.nodeId);
      return member !== undefined && isRunning(other) && neighbours.isNear(member);
    });
    if (near.length === 0 || near.filter((other) => other.nodeId < nodeId).length >= STANDBY_BROKERS) neighbours.standBy(undefined);
    else if (clock.monotonicMs() >= this.standbyFromMs) neighbours.standBy(metadata.image.slot);
  }

  private look(): void {
    if (this.isClosed) return;
    const others = this.listOthers();
    for (const nodeId of this.suspects.keys()) if (!others.some((broker) => broker.nodeId === nodeId)) this.suspects.delete(nodeId);
    for (const broker of others) {
      const graceMs = this.findGrace(broker);
      this.watchStop(broker.nodeId, graceMs !== undefined);
      if (graceMs === undefined) {
        this.suspects.delete(broker.nodeId);
        continue;
      }
      const suspect = this.suspect(broker);
      const nowMs = this.options.clock.monotonicMs();
      if (suspect.isRunning) this.tellTakeover(broker.nodeId);
      else if (nowMs >= Math.max(suspect.nextTryMs, suspect.sinceMs + graceMs)) this.act(broker, suspect);
    }
  }

  /** From the first late answer on, so that the time of a stop is not added to that of the silence. */
  private watchStop(nodeId: number, isSuspected: boolean): void {
    const { peers, metadata } = this.options;
    const isLate = isSuspected || (peers.getState(nodeId)?.silentMs ?? 0) >= TICK_MS;
    this.stops.look(nodeId, isLate ? metadata.image.getMember(nodeId) : undefined);
  }

  /** How long a suspicion must last before something is done; undefined: there is none. */
  private findGrace(broker: BrokerState): number | undefined {
    const { peers, metadata } = this.options;
    const { nodeId, walId, brokerEpoch } = broker;
    if (!isRunning(broker)) return metadata.image.hasPartitionsOf(walId) ? COMING_BACK_MS : undefined;
    const state = peers.getState(nodeId);
    if (state === undefined) return undefined;
    if (!state.isConnected) return this.lost.get(nodeId) === brokerEpoch ? 0 : FIRST_CONTACT_MS;
    this.lost.delete(nodeId);
    return state.silentMs >= SILENCE_MS ? 0 : undefined;
  }

  private suspect({ nodeId, brokerEpoch }: BrokerState): Suspect {
    const known = this.suspects.get(nodeId);
    // The process that takes over registers in its name.
    if (known?.isRunning === true || known?.brokerEpoch === brokerEpoch) return known;
    const nowMs = this.options.clock.monotonicMs();
    const suspect = { brokerEpoch, sinceMs: nowMs, nextTryMs: nowMs, failures: 0, isRunning: false, isToldOf: false };
    this.suspects.set(nodeId, suspect);
    return suspect;
  }

  private act(broker: BrokerState, suspect: Suspect): void {
    const { metadata, neighbours, clock, onBug } = this.options;
    const { nodeId } = broker;
    const member = metadata.image.getMember(nodeId);
    if (member === undefined || !neighbours.isNear(member)) return;
    const nowMs = clock.monotonicMs();
    if (nowMs < suspect.sinceMs + this.countBefore(member) * RANK_DELAY_MS || nowMs < (this.leftUntilMs.get(nodeId) ?? 0)) return;
    const condition = neighbours.look(member);
    if (condition === "running") {
      this.tellSilent(nodeId, suspect);
      return;
    }
    if (condition === "stopped" && this.stops.getStoppedMs(nodeId) < STOPPED_MS) return;
    suspect.isRunning = true;
    this.takeOverIfLocal(nodeId, member, suspect, condition === "stopped").catch(onBug);
  }

  private async takeOverIfLocal(nodeId: number, member: MemberInfo, suspect: Suspect, isStopped: boolean): Promise<void> {
    const { neighbours, logger } = this.options;
    const remote = await findRemoteWalTrouble(nodeId, member, this.options);
    if (this.isClosed) return;
    if (remote !== undefined) {
      logger.error("takeover.refused", remote.message, { peer: nodeId, code: remote.code, remedy: remote.remedy });
      suspect.isRunning = false;
      suspect.nextTryMs = Number.POSITIVE_INFINITY;
      return;
    }
    if (isStopped) {
      logger.warn("peer.killed", `broker ${nodeId} is stopped and does not answer; its process is ended`, {
        peer: nodeId,
        processId: member.processId,
      });
      neighbours.kill(member);
    }
    await this.takeOver(nodeId, suspect);
  }

  /** Living brokers of the same machine that come first. */
  private countBefore({ machineId }: MemberInfo): number {
    const { metadata, nodeId } = this.options;
    return this.listOthers().filter(
      (other) =>
        other.nodeId < nodeId &&
        isRunning(other) &&
        !this.suspects.has(other.nodeId) &&
        metadata.image.getMember(other.nodeId)?.machineId === machineId,
    ).length;
  }

  private async takeOver(nodeId: number, suspect: Suspect): Promise<void> {
    const { neighbours, clock, logger, metadata } = this.options;
    const startedMs = clock.monotonicMs();
    logger.info("takeover.started", `broker ${nodeId} has ended; its partitions are given to the living brokers`, {
      peer: nodeId,
      suspectedMs: Math.round(startedMs - suspect.sinceMs),
    });
    this.tellTakeover(nodeId);
    const exitCode = await neighbours.evacuate(nodeId);
    suspect.isRunning = false;
    if (this.isClosed) return;
    if (exitCode === 0) {
      this.takeovers.add(1);
      await metadata.reach(metadata.image.slot + 1);
      // The process that wrote the newest slots has no connections.
      tellNewSlot(this.options);
      return;
    }
    const isAlive = exitCode === WAL_IN_USE_EXIT_CODE;
    if (isAlive) this.tellSilent(nodeId, suspect);
    else
      logger.error("takeover.failed", `the partitions of broker ${nodeId} could not be handed over; it is tried again`, {
        peer: nodeId,
        exitCode,
      });
    const pauseMs = isAlive ? LOCKED_PAUSE_MS : FAILURE_PAUSE_MS;
    suspect.nextTryMs = clock.monotonicMs() + Math.min(MAX_PAUSE_MS, pauseMs * 2 ** suspect.failures++);
  }

  /** To the other living brokers: their processes could not get the lock, and would take CPU time when there is least of it. */
  private tellTakeover(nodeId: number): void {
    const { metadata, peers, nodeId: ownId } = this.options;
    for (const place of listPeers(metadata.image, ownId)) if (place.nodeId !== nodeId) peers.tell(place.nodeId, TAKEOVER, { nodeId });
  }

  private tellSilent(nodeId: number, suspect: Suspect): void {
    if (suspect.isToldOf) return;
    suspect.isToldOf = true;
    this.options.logger.warn("peer.silent", `broker ${nodeId} does not answer, but its process lives; its partitions wait for it`, {
      peer: nodeId,
    });
  }
}
