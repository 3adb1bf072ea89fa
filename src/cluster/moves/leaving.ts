/**
 * Prepares a broker's shutdown after the cloud has given notice that its machine will be terminated. The broker serves all the while, and
 * each step ends if the notice is withdrawn.
 *
 * 1. It cordons itself as `leaving`, and its pings say that it is draining. It then receives no partitions and no WAL replicas. If another
 * broker on its machine has not seen the notice soon after, that broker is cordoned as `notice`, so that nothing moves there.
 * 2. It waits while no broker can receive its partitions. It also waits while the others would be overloaded, until a minute is left.
 * 3. It hands its partitions over, and tries again after a failure.
 * 4. Its shutdown (the drain) is due when it has led no partition for 6 s, or when 15 s are left.
 *
 * `broker/life/life.ts` passes the notice in and runs the drain, which ends in `departure.ts`.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { Trouble } from "../../base/trouble.ts";
import { getOwnRegistration, hasMark, isLeaving } from "../../metadata/balance/marks.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import { listNeighbours, shareMachine } from "../../metadata/machines.ts";
import { type Giver, handOverAll, hasReceivers, isEmpty, listReceivers, MARK_WITHIN_MS } from "./departure.ts";

export interface LeavingOptions extends Giver {
  /** Returns the utilization that the brokers that are not leaving would have with the whole load, or undefined if it is unknown. */
  readonly getUseOfStaying: () => number | undefined;
  /** True if the cluster may have other brokers (`cluster.brokers=many`). */
  readonly isShared: boolean;
  readonly clock: Clock;
  readonly onBug: (error: unknown) => void;
}

export interface LeaveOrder {
  readonly reason: string;
  /** The time at which the cloud will terminate or pause the machine, by the monotonic clock. */
  readonly endsMs: number;
  /**
   * True if the machine is only paused for some seconds. That is a shorter outage than a restart, so the broker leaves only if another one
   * can take its partitions.
   */
  readonly isPause: boolean;
}

const MAX_USE = 0.9;
const REPLACEMENT_UNTIL_LEFT_MS = 60_000;
const SERVE_UNTIL_LEFT_MS = 15_000;
/**
 * The delay between the cloud's termination notice and the first hand-over of partitions. Brokers that get the same notice read it up to a
 * second apart. They should all be cordoned before one of them chooses new leaders for its partitions.
 */
const SETTLE_MS = 1_500;
/**
 * The time for which a leaving broker keeps serving after its last partition has moved. Within it, members of consumer groups send a
 * request to their former coordinator here. They are then told that it has moved, instead of getting a refused connection.
 */
const LINGER_MS = 6_000;
/**
 * When the cloud announces a time for this machine's termination, the other brokers on the machine are cordoned until this long after that
 * time. The margin allows for a late termination. If the machine keeps running, the cordons then expire.
 */
const MARKED_AFTER_END_MS = 60_000;
const CHECK_EVERY_MS = 200;
/**
 * The pause after a leaving broker has failed to write its cordon or to hand over its partitions. Each hand-over may pause the partitions.
 */
const RETRY_MS = 3_000;

export class Leaving {
  /** Resolves when this broker must begin its graceful shutdown, after the cloud has announced the end of its machine. */
  readonly whenDue: Promise<LeaveOrder>;
  readonly #options: LeavingOptions;
  readonly #due = Promise.withResolvers<LeaveOrder>();
  readonly #tasks: PeriodicTasks;
  readonly #steps: PeriodicTask;
  #order: LeaveOrder | undefined;
  #settledMs = 0;
  #lastMoment: TimerHandle | undefined;
  /**
   * Whether this broker has cordoned itself as `leaving` in the metadata log:
   * - "none": it has not.
   * - "unknown": the write has begun. It may still take effect after a timeout.
   * - "asked": the write has completed, or was not needed because the cluster has no cordons.
   */
  #mark: "none" | "unknown" | "asked" = "none";
  /**
   * The wall-clock time until which this broker should be cordoned because the cloud may soon reclaim its machine (the cordon `notice`). It
   * is undefined if there is no such cordon to write to the metadata log.
   */
  #avoidUntilMs: number | undefined;
  /**
   * The other brokers on this machine that this broker has cordoned, by node id. It cordons them when the cloud announces that the machine
   * will be terminated, so that no partitions move to them.
   */
  readonly #marked = new Map<number, BrokerState>();
  #retryMs = 0;
  #lingersUntilMs = 0;
  /**
   * The last known estimate of how utilized the remaining brokers will be once the leaving brokers are gone. It is cached because the
   * cluster's load stats are sometimes missing, for example while another broker takes over the balancer.
   */
  #useOfStaying: number | undefined;
  #loggedCause: string | undefined;
  #handingOver: Promise<unknown> | undefined;

  constructor(options: LeavingOptions) {
    this.#options = options;
    this.whenDue = this.#due.promise;
    this.#tasks = new PeriodicTasks(options);
    const hasWork = (): boolean => this.#order !== undefined || this.#mark !== "none" || this.#avoidUntilMs !== undefined;
    this.#steps = this.#tasks.every(
      () => (hasWork() ? CHECK_EVERY_MS : undefined),
      () => this.#tryStep(),
    );
  }

  /**
   * Returns the status for /readyz while the cloud has announced that it will terminate or pause this machine. Otherwise returns undefined.
   * The broker stays ready only if its clients have nowhere else to go. Either it is the only broker, or the machine will only be paused
   * and no other broker can take the partitions.
   */
  get status(): { readonly text: string; readonly isReady: boolean } | undefined {
    if (this.#order === undefined) return undefined;
    const { reason, isPause } = this.#order;
    return { text: `the broker is leaving: ${reason}`, isReady: !this.#options.isShared || (isPause && !hasReceivers(this.#options)) };
  }

  /**
   * Starts, updates or cancels this broker's departure according to the cloud's current termination notice. `given` is undefined if there
   * is no notice, or if it was withdrawn.
   */
  follow(given: LeaveOrder | undefined): void {
    const { peers, clock, logger, isShared } = this.#options;
    const before = this.#order;
    const order = given?.isPause === true && !isShared ? undefined : given;
    if (this.#tasks.isClosed || (order?.reason === before?.reason && order?.endsMs === before?.endsMs)) return;
    this.#order = order;
    this.#lastMoment?.cancel();
    this.#loggedCause = undefined;
    peers.isDraining = order !== undefined;
    if (order === undefined) {
      logger.info("broker.stays", "the cloud has withdrawn its termination notice, and the broker stays in the cluster");
      return;
    }
    const leftMs = Math.max(0, Math.round(order.endsMs - clock.monotonicMs()));
    if (before === undefined) this.#settledMs = clock.monotonicMs() + SETTLE_MS;
    logger.info("broker.leaving", `${order.reason}: the broker serves until other brokers have its partitions`, { leftMs });
    if (!order.isPause) this.#lastMoment = clock.schedule(Math.max(0, leftMs - SERVE_UNTIL_LEFT_MS), () => this.#due.resolve(order));
    this.#steps.wake();
  }

  /**
   * Cordons this broker for the next `forMs`, so that it receives no partitions. The cordon has the reason `notice`, which means that the
   * cloud may soon take the machine back.
   */
  avoidFor(forMs: number): void {
    if (!this.#options.isShared) return;
    this.#avoidUntilMs = this.#options.clock.wallMs() + forMs;
    this.#steps.wake();
  }

  /** Stops acting on the termination notice. Returns a promise that resolves when the current hand-over has ended, and never rejects. */
  close(): Promise<unknown> | undefined {
    this.#tasks.close();
    this.#lastMoment?.cancel();
    return this.#handingOver;
  }

  async #tryStep(): Promise<void> {
    const { clock } = this.#options;
    if (clock.monotonicMs() < this.#retryMs) return;
    try {
      if (this.#order === undefined) await this.#stay();
      else if (this.#mark === "asked") await this.#leave(this.#order);
      else await this.#setLeaving();
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      this.#retryMs = clock.monotonicMs() + RETRY_MS;
      this.#logWait("failure", `it tries again after a failure: ${error.message}`);
    }
  }

  async #setLeaving(): Promise<void> {
    const { metadata, isShared } = this.#options;
    this.#mark = "unknown";
    if (isShared) await metadata.mark(getOwnRegistration(this.#options), "leaving", MARK_WITHIN_MS);
    this.#mark = "asked";
  }

  async #stay(): Promise<void> {
    const { metadata, isShared } = this.#options;
    const own = getOwnRegistration(this.#options);
    if (this.#mark !== "none") {
      this.#mark = "unknown";
      await Promise.all([...this.#marked.values()].map((neighbour) => metadata.unmark(neighbour, "notice", MARK_WITHIN_MS)));
      this.#marked.clear();
      if (isShared) await metadata.unmark(own, "leaving", MARK_WITHIN_MS);
      this.#mark = "none";
      return;
    }
    const untilMs = this.#avoidUntilMs;
    if (untilMs !== undefined) await metadata.mark(own, "notice", MARK_WITHIN_MS, untilMs);
    if (this.#avoidUntilMs === untilMs) this.#avoidUntilMs = undefined;
  }

  async #leave(order: LeaveOrder): Promise<void> {
    const { clock } = this.#options;
    if (clock.monotonicMs() < this.#settledMs) return;
    if (!hasReceivers(this.#options)) return this.#logWait("no-receiver", "no other broker can receive its partitions");
    await this.#markNeighbours(order);
    if (!isEmpty(this.#options)) {
      const use = this.#findOverload(order);
      if (use !== undefined) return this.#logWait("overload", `the others would be at ${Math.round(use * 100)} % use without a new broker`);
      const handing = handOverAll(this.#options, () => this.#order !== undefined && !this.#tasks.isClosed);
      this.#handingOver = handing.catch(() => {});
      if ((await handing) === 0) this.#retryMs = clock.monotonicMs() + RETRY_MS;
      this.#lingersUntilMs = clock.monotonicMs() + LINGER_MS;
    }
    if (isEmpty(this.#options) && clock.monotonicMs() >= this.#lingersUntilMs && this.#order !== undefined) this.#due.resolve(this.#order);
  }

  /**
   * Cordons the other brokers on this machine, because they may not see the cloud's termination notice themselves, for example in a
   * container. It does nothing unless a broker on another machine can receive partitions.
   */
  async #markNeighbours({ endsMs }: LeaveOrder): Promise<void> {
    const { metadata, nodeId, clock } = this.#options;
    const { image } = metadata;
    if (listReceivers(this.#options).every((id) => shareMachine(image, nodeId, id))) return;
    const unmarked = listNeighbours(image, nodeId).filter((other) => !isLeaving(image, other) && !hasMark(image, other, "notice"));
    const untilMs = clock.wallMs() + Math.max(0, endsMs - clock.monotonicMs()) + MARKED_AFTER_END_MS;
    for (const neighbour of unmarked) this.#marked.set(neighbour.nodeId, neighbour);
    await Promise.all(unmarked.map((neighbour) => metadata.mark(neighbour, "notice", MARK_WITHIN_MS, untilMs)));
  }

  /**
   * Checks whether the other brokers would be overloaded without this one. If their utilization would exceed `MAX_USE`, it returns that
   * utilization. This broker then delays handing over its partitions until a replacement has joined.
   * It always returns undefined if the machine ends within a minute. The same goes until this broker is cordoned as `leaving`, because the
   * estimate includes this broker's capacity until then.
   */
  #findOverload({ endsMs }: LeaveOrder): number | undefined {
    const { metadata, clock, getUseOfStaying } = this.#options;
    const mayWait =
      endsMs - clock.monotonicMs() > REPLACEMENT_UNTIL_LEFT_MS && isLeaving(metadata.image, getOwnRegistration(this.#options));
    const use = mayWait ? (getUseOfStaying() ?? this.#useOfStaying) : undefined;
    this.#useOfStaying = use;
    return use !== undefined && use > MAX_USE ? use : undefined;
  }

  #logWait(cause: "no-receiver" | "overload" | "failure", why: string): void {
    if (cause === this.#loggedCause || this.#order === undefined || this.#tasks.isClosed) return;
    this.#loggedCause = cause;
    this.#options.logger.info("broker.leave-waits", `the broker cannot leave the cluster yet and keeps serving, because ${why}`, { cause });
  }
}
