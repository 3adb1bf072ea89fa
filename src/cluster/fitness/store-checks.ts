/**
 * Asks another broker to try the object store requests that fail on this broker. Without that, a broker cannot tell its own fault from an
 * outage that affects all brokers. If only this broker has the fault, the other broker cordons it by writing to the metadata log. If the
 * controller cannot make that write, the other broker becomes the controller.
 */
import { ignoreTrouble } from "../../base/trouble.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { isFaulty } from "../../metadata/balance/marks.ts";
import { changeQuarantine } from "../../metadata/balance/quarantines.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { writerEpochOf } from "../../metadata/log/keys.ts";
import { shareMachine } from "../../metadata/machines.ts";
import { isSettled } from "../../metadata/maps/settled-counts.ts";
import { type PeerCall, peerCall } from "../../peer/peer-call.ts";
import { isAnswering, type PeerNetwork } from "../../peer/peer-network.ts";
import { getProbeLimitMs, type StoreProbe } from "./store-probe.ts";

export type StoreMark = "unwritable" | "unreadable";

export interface Check {
  readonly mark: StoreMark;
  readonly bytes: number;
  /** For a write check, the bucket that holds the remote replica of the sender's WAL, in the format of `SidePlace.store`. */
  readonly side?: string | undefined;
  /** For a read check, the key of the object to read. */
  readonly key?: string | undefined;
  /**
   * If this is set, the request asks the receiver to cordon the sender instead of probing the object store. The receiver does so only if
   * the sender's broker epoch is still `brokerEpoch`. `count` is how many times in a row the sender has been cordoned.
   */
  readonly verdict?: { readonly brokerEpoch: number; readonly count: number } | undefined;
}

/** The request that another broker probe the object store, or cordon the sender. The response is true if that has succeeded. */
export const CHECK: PeerCall<Check, boolean> = peerCall("check");

export interface StoreChecksOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "mark" | "alterConfigs">;
  readonly peers: Pick<PeerNetwork, "handle" | "request" | "getState">;
  readonly probe: Pick<StoreProbe, "write" | "read">;
  /** Returns whether this broker's own writes (for "unwritable") or reads (for "unreadable") of the object store are failing. */
  readonly isTroubled: (mark: StoreMark) => boolean;
  /** Called when another broker has asked this one to test writing to the object store, and the test has failed. */
  readonly onWriteFailed: () => void;
  readonly nodeId: number;
}

const ASKED_AT_MOST = 3;
const WAY_MS = 1_000;
/**
 * The timeout for writing a cordon to the metadata log. It includes the time for replacing a controller that cannot write to the bucket.
 */
const MARK_WITHIN_MS = 8_000;

export class StoreChecks {
  readonly #options: StoreChecksOptions;
  #lastAbleId: number | undefined;
  /**
   * The index in the list of other brokers at which the next search for a broker with working store access starts. It advances after each
   * unsuccessful search, so that all brokers are eventually asked.
   */
  #turn = 0;

  constructor(options: StoreChecksOptions) {
    this.#options = options;
    options.peers.handle(CHECK, (from, check) => (check.verdict === undefined ? this.#try(check) : this.#mark(from, check, check.verdict)));
  }

  /** Asks other brokers in turn to probe the object store, starting with `firstId`. Returns the node id of the first one that succeeds. */
  async findAble(check: Check, firstId: number | undefined): Promise<number | undefined> {
    for (const nodeId of this.#listAsked(firstId)) {
      if (!(await this.#ask(nodeId, check, getProbeLimitMs(check.bytes)))) continue;
      this.#lastAbleId = nodeId;
      return nodeId;
    }
    this.#lastAbleId = undefined;
    this.#turn += ASKED_AT_MOST - 1;
    return undefined;
  }

  /**
   * Has the broker `nodeId` probe the object store repeatedly. Returns whether it succeeds `count` times with at most `maxFailures`
   * failures.
   */
  async isAble(nodeId: number, check: Check, count: number, maxFailures = 0): Promise<boolean> {
    for (let successes = 0, failures = 0; successes < count;) {
      if (await this.#ask(nodeId, check, getProbeLimitMs(check.bytes))) successes++;
      else if (++failures > maxFailures) return false;
    }
    return true;
  }

  /** Asks the broker `nodeId` to cordon this broker. The caller sees in the cluster metadata whether that has happened. */
  async orderMark(nodeId: number, check: Check): Promise<void> {
    await this.#ask(nodeId, check, MARK_WITHIN_MS);
  }

  #listAsked(firstId: number | undefined): readonly number[] {
    const { metadata, peers, nodeId: ownId } = this.#options;
    const { image } = metadata;
    const others = listServing<BrokerState>(image).filter(({ nodeId }) => nodeId !== ownId && isAnswering(peers.getState(nodeId)));
    // Prefer brokers on other machines. A broker on this machine has the same credentials and routes, so it probably cannot use the object
    // store either.
    const rankAmongOthers = (broker: BrokerState): number =>
      isFaulty(image, broker) ? 4 : shareMachine(image, ownId, broker.nodeId) ? 3 : 2;
    const rankOf = (broker: BrokerState): number =>
      broker.nodeId === firstId ? 0 : broker.nodeId === this.#lastAbleId ? 1 : rankAmongOthers(broker);
    return others
      .map((_, index) => others[(index + ownId + this.#turn) % others.length]!)
      .sort((left, right) => rankOf(left) - rankOf(right))
      .slice(0, ASKED_AT_MOST)
      .map(({ nodeId }) => nodeId);
  }

  /** Sends the check to another broker. Returns false if the request fails. */
  async #ask(nodeId: number, check: Check, withinMs: number): Promise<boolean> {
    return (await this.#options.peers.request(nodeId, CHECK, check, withinMs + WAY_MS).catch(ignoreTrouble)) ?? false;
  }

  async #try({ mark, bytes, side, key = "" }: Check): Promise<boolean> {
    const { metadata, probe, isTroubled, onWriteFailed } = this.#options;
    if (isTroubled(mark)) return false;
    if (mark === "unreadable") return mayBeLive(metadata.image, key) && (await probe.read({ key, bytes })) === undefined;
    const failure = await probe.write(side, bytes);
    if (failure !== undefined) onWriteFailed();
    return failure === undefined;
  }

  /**
   * Cordons the broker `from`, because it cannot use the object store. If its writes are what fails, a `Quarantine` is stored in the same
   * metadata log entry. That is a record of the fault which survives a restart of the broker.
   */
  async #mark(from: number, { mark, bytes }: Check, verdict: NonNullable<Check["verdict"]>): Promise<boolean> {
    const { metadata } = this.#options;
    const broker = metadata.image.getBroker(from);
    if (broker?.brokerEpoch !== verdict.brokerEpoch) return false;
    const quarantines = mark === "unwritable" ? [changeQuarantine(metadata.image, broker, { ...verdict, bytes })] : [];
    const [refusal] = await Promise.all([metadata.mark(broker, mark, MARK_WITHIN_MS), metadata.alterConfigs(quarantines, MARK_WITHIN_MS)]);
    return refusal === undefined;
  }
}

/**
 * Returns whether `key` may name a segment object that the cluster still uses. The metadata in memory lists only some of those objects.
 * Older ones are listed in pages, which this function does not read. So it also returns true for any key that
 * can no longer be cleaned up as an abandoned upload (`isSettled`).
 */
function mayBeLive(image: ClusterImage, key: string): boolean {
  return image.getObject(key) !== undefined || (writerEpochOf(key) !== undefined && isSettled(image, key));
}
