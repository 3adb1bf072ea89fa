/**
 * What a broker does when it cannot use the object store and the other brokers can.
 *
 * | What fails              | Cordon       | Its partitions                                                                        |
 * |-------------------------|--------------|---------------------------------------------------------------------------------------|
 * | writes of a WAL replica | `unwritable` | They fail over.                                                                       |
 * | uploads                 | `unwritable` | With a remote WAL replica they fail over after 30 s, or when the WAL is full.         |
 * |                         |              | Without one they must stay.                                                           |
 * | only the metadata log   | `unwritable` | They stay. Another broker is the controller.                                          |
 * | reads                   | `unreadable` | The broker hands them over (`shedding.ts`).                                           |
 *
 * To be failed over, the broker "yields". Its pings say that it is cut off, and it does not respond when it is suspected of having failed.
 *
 * Nothing here is needed for safety. `store-fault.ts` decides whose fault it is, and `../takeover/` runs the failover.
 */

import type { Clock } from "../../base/clock.ts";
import { PeriodicTasks } from "../../base/periodic.ts";
import { ignoreTrouble, type Trouble } from "../../base/trouble.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { changeQuarantine, type Quarantine, readQuarantine } from "../../metadata/balance/quarantines.ts";
import { listServing } from "../../metadata/broker-status.ts";
import { isInUse } from "../../metadata/takeovers/remote-wals.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { Condition, Conditions } from "../../protocol/causes/conditions.ts";
import { type SidePlace, tryHolderId } from "../../storage/wal/sides/wal-side.ts";
import type { Wal } from "../../storage/wal/wal.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { hasFitReceiver } from "./shedding.ts";
import type { StallWatch } from "./stall-watch.ts";
import { findStoreCause } from "./store-cause.ts";
import { type Check, StoreChecks } from "./store-checks.ts";
import { StoreFault } from "./store-fault.ts";
import { PROBE_MS, type StoreProbe } from "./store-probe.ts";
import { type StoreRequest, WORKS, type Work } from "./store-work.ts";

export interface StoreFitnessOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "brokerEpoch" | "mark" | "unmark" | "alterConfigs">;
  readonly peers: Pick<PeerNetwork, "handle" | "request" | "getState">;
  readonly stalls: Pick<StallWatch, "find" | "describe">;
  readonly probe: Pick<StoreProbe, "write" | "read">;
  readonly wal: Pick<Wal, "walId" | "state" | "onStateChange">;
  readonly nodeId: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onBug: (error: unknown) => void;
}

const WRITES: readonly Work[] = ["wal", "uploads", "log"];
const STEP_MS = { calm: 1_000, troubled: 2_000 };
/**
 * A broker is cordoned once its object store requests have failed for this long while another broker's have succeeded. The time is longer
 * for reads, because a broker that cannot read then hands over all its partitions at once.
 */
const ALONE_MS = { writes: 4_000, reads: 10_000 };
/**
 * A failure of object store requests counts as this broker's own fault only after another broker has passed this many tests in a row. A
 * write test makes at least two requests, so both values mean at least 24 requests.
 */
const SUCCESSES = { writes: 12, reads: 24 };
/**
 * After its uploads have been stalled for this long, a broker lets other brokers take over its partitions. No client waits for uploads
 * while the WAL has room. But each record that is not uploaded makes the failover take longer.
 */
const YIELD_FOR_UPLOADS_MS = 30_000;
const CHANGE_WITHIN_MS = 5_000;
const REMEDY = "Run `weir doctor` on this machine. Compare its credentials, policy, proxy and route with those of the other brokers.";

export class StoreFitness {
  readonly #options: StoreFitnessOptions;
  readonly #tasks: PeriodicTasks;
  readonly #writes: StoreFault;
  readonly #reads: StoreFault;
  /**
   * `#writtenBytes` is the size of the last stalled write. `#read` has the key and size of the last stalled read. Test requests to the
   * object store imitate these two, even after this broker's partitions have moved away.
   */
  #writtenBytes: number;
  #read: StoreRequest = { key: "", bytes: 0 };
  /**
   * The time at which the WAL last left the state "full". That need not mean that it has room again. The state also ends when the waiting
   * producers give up.
   */
  #fullMs = Number.NEGATIVE_INFINITY;
  #wasYielding = false;
  #wasRecoveringBroker = false;

  constructor(options: StoreFitnessOptions) {
    const { stalls, probe, wal, clock } = options;
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#writtenBytes = this.#quarantine?.bytes ?? 0;
    let wasFull = wal.state.kind === "full";
    wal.onStateChange(({ kind }) => {
      if (wasFull) this.#fullMs = clock.monotonicMs();
      wasFull = kind === "full";
    });
    const checks = new StoreChecks({
      ...options,
      isTroubled: (mark) => (mark === "unwritable" ? this.#writes : this.#reads).isTroubled,
      onWriteFailed: () => this.#writes.probeSoon(),
    });
    this.#writes = new StoreFault({
      ...{ ...options, checks, mark: "unwritable", count: this.#quarantine?.count ?? 0 },
      ...{ aloneMs: ALONE_MS.writes, successes: SUCCESSES.writes },
      isStalled: () => WRITES.some((work) => stalls.find(work) !== undefined),
      makeCheck: () => this.#makeWriteCheck(),
      probe: ({ side, bytes }) => probe.write(side, bytes, PROBE_MS.own),
      needsOthers: () => this.#shouldYield,
      needsSlot: () => stalls.find("log") !== undefined || this.#quarantine === undefined,
      getFirstAskedId: () => tryHolderId(this.#side),
      onFound: (ableId) => this.#logFault("broker.cannot-write", this.#describeWrites(), ableId),
    });
    this.#reads = new StoreFault({
      ...{ ...options, checks, mark: "unreadable", aloneMs: ALONE_MS.reads, successes: SUCCESSES.reads, count: 0 },
      isStalled: () => stalls.find("reads") !== undefined,
      makeCheck: () => this.#makeReadCheck(),
      probe: () => probe.read(this.#read, PROBE_MS.own),
      needsOthers: () => false,
      needsSlot: () => false,
      getFirstAskedId: () => undefined,
      onFound: (ableId) => this.#logFault("broker.cannot-read", this.#describeReads(), ableId),
    });
  }

  /**
   * True if this broker asks for a failover of its partitions, because it cannot write to the object store. It asks only once another
   * broker has shown by test writes that it can. If the WAL's replica is on another broker, the test must come from that one, because no
   * other can run the failover.
   */
  get isYielding(): boolean {
    const { ableId, isMarked } = this.#writes;
    const side = this.#side;
    return ableId !== undefined && isMarked && this.#shouldYield && (side?.kind !== "peer" || side.nodeId === ableId);
  }

  /**
   * True if this broker cannot write records to the object store, so that it must not run the failover of another broker. It would only
   * fence the failed broker, and delay the brokers that can do the recovery.
   */
  get cannotEvacuate(): boolean {
    return this.#writes.isMarked && this.#cannotStoreRecords;
  }

  get isStalled(): boolean {
    return WORKS.some((work) => this.#options.stalls.find(work) !== undefined);
  }

  /** True if requests are stalled or a probe has failed, for whatever reason. */
  get isTroubled(): boolean {
    return this.#writes.isTroubled || this.#reads.isTroubled;
  }

  /** Starts the periodic checks. Call it when the broker begins to serve. */
  start(): void {
    const { metadata } = this.#options;
    // Test writes to the object store at once, before partitions move here. The first real upload would reveal a fault too late, because a
    // broker that cannot upload cannot hand its partitions back.
    if (listServing(metadata.image).length > 1) this.#writes.probeSoon();
    const run = (fault: StoreFault, step: () => Promise<void>): void =>
      void this.#tasks.nowAndEvery(
        () => STEP_MS[fault.isTroubled ? "troubled" : "calm"],
        () => step().catch(ignoreTrouble),
      );
    run(this.#writes, () => this.#stepWrites());
    run(this.#reads, () => this.#reads.step());
  }

  close(): void {
    this.#tasks.close();
  }

  /**
   * Lists, for /readyz, this broker's own failures to write to or read from the object store. An outage that may affect all brokers is left
   * out.
   */
  describe(): Conditions {
    const [problems, warnings]: [Condition[], Condition[]] = [[], []];
    const faults = [
      { fault: this.#writes, verb: "write to", found: this.#describeWrites(), isSerious: this.#cannotStoreRecords },
      { fault: this.#reads, verb: "read from", found: this.#describeReads(), isSerious: true },
    ];
    for (const { fault, verb, found, isSerious } of faults.filter((each) => each.fault.isMarked)) {
      const { isTroubled, holdLeftMs } = fault;
      const until = holdLeftMs === undefined ? "until that has worked for a while" : `for ${Math.ceil(holdLeftMs / 1000)} s more`;
      if (isTroubled) {
        const text = `this broker cannot ${verb} the object store, and others could: ${found?.text}`;
        (isSerious ? problems : warnings).push({ text, cause: found?.cause ?? "store" });
      } else warnings.push({ text: `this broker could not ${verb} the object store, and receives no partitions ${until}`, cause: "store" });
    }
    return { problems, warnings };
  }

  get #side(): SidePlace | undefined {
    const { metadata, wal } = this.#options;
    return metadata.image.getRemoteWal(wal.walId)?.side.place;
  }

  get #quarantine(): Quarantine | undefined {
    const { metadata, nodeId } = this.#options;
    return readQuarantine(metadata.image, metadata.image.getBroker(nodeId) ?? { listeners: [] });
  }

  get #cannotStoreRecords(): boolean {
    const { stalls } = this.#options;
    return (["wal", "uploads"] as const).some((work) => stalls.find(work) !== undefined || this.#writes.failure?.work === work);
  }

  get #shouldYield(): boolean {
    const { metadata, stalls, wal, clock } = this.#options;
    const uploadsMs = stalls.find("uploads")?.forMs ?? 0;
    const hasFilled = uploadsMs > 0 && (wal.state.kind === "full" || clock.monotonicMs() - this.#fullMs < uploadsMs);
    const isStuck = stalls.find("wal") !== undefined || uploadsMs >= YIELD_FOR_UPLOADS_MS || hasFilled;
    return isStuck && this.#side !== undefined && metadata.image.hasPartitionsOf(wal.walId) && hasFitReceiver(this.#options);
  }

  #makeWriteCheck(): Check {
    const { stalls } = this.#options;
    const stalled = (["wal", "uploads"] as const).flatMap((work) => stalls.find(work)?.bytes ?? []);
    if (stalled.length > 0) this.#writtenBytes = Math.max(...stalled);
    return { mark: "unwritable", bytes: this.#writtenBytes, ...(this.#side?.kind === "bucket" ? { side: this.#side.store } : {}) };
  }

  #makeReadCheck(): Check {
    const { key, bytes } = this.#options.stalls.find("reads") ?? this.#read;
    this.#read = { key, bytes };
    return { mark: "unreadable", key, bytes };
  }

  async #stepWrites(): Promise<void> {
    const { metadata, logger, nodeId } = this.#options;
    const isRecoveringBroker = [...metadata.image.remoteWals()].some(
      (each) => isInUse(each) && each.attempt?.recoveringBroker?.nodeId === nodeId,
    );
    // This broker was already recovering a failed broker's WAL at the previous check, so the recovery is slow. Probe whether this broker
    // can write to the bucket, because the child process that does the recovery has the same access.
    if (isRecoveringBroker && this.#wasRecoveringBroker) this.#writes.probeSoon();
    this.#wasRecoveringBroker = isRecoveringBroker;
    await this.#writes.step();
    if (this.isYielding && !this.#wasYielding)
      logger.warn("broker.yields", "this broker cannot write to the bucket, so it allows a failover; no acknowledged record is lost");
    this.#wasYielding = this.isYielding;
    const own = metadata.image.getBroker(nodeId);
    if (own !== undefined && !this.#writes.isMarked && !this.#writes.isTroubled && this.#quarantine !== undefined)
      await metadata.alterConfigs([changeQuarantine(metadata.image, own, undefined)], CHANGE_WITHIN_MS);
  }

  #describeWrites(): Condition | undefined {
    const stalled = WRITES.map((work) => this.#options.stalls.describe(work)).find((found) => found !== undefined);
    return stalled ?? describeTrouble(this.#writes.failure?.trouble);
  }

  #describeReads(): Condition | undefined {
    return this.#options.stalls.describe("reads") ?? describeTrouble(this.#reads.failure?.trouble);
  }

  #logFault(event: "broker.cannot-write" | "broker.cannot-read", found: Condition | undefined, ableId: number): void {
    const message = `broker ${ableId} can use the object store, and this broker cannot: ${found?.text}`;
    this.#options.logger.error(event, message, { peer: ableId, remedy: REMEDY });
  }
}

function describeTrouble(trouble: Trouble | undefined): Condition | undefined {
  return trouble && { text: trouble.message, cause: findStoreCause(trouble) };
}
