/**
 * What a broker does between the cloud's notice that its machine will be terminated and its shutdown. It serves all the while, and each
 * step ends if the notice is withdrawn.
 *
 * 1. It sets the mark `leaving`, and its pings say that it is draining. It receives no partitions and no replicas.
 *    A neighbour on its machine that has not read the notice soon after gets the mark `notice`, so that nothing moves there.
 * 2. It waits while nobody can receive. It also waits while the others would be overloaded, until a minute is left.
 * 3. It hands its partitions over, and tries again after a failure.
 * 4. The drain is due when it has owned nothing for 6 s, or when 15 s are left.
 *
 * Neighbours: `broker/life/life.ts` gives the order and runs the drain, which ends in `departure.ts`.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { Trouble } from "../../base/trouble.ts";
import { getOwnRegistration, hasMark, isLeaving } from "../../metadata/balance/marks.ts";
import { allows } from "../../metadata/cluster-format.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import { listNeighbours, shareMachine } from "../../metadata/machines.ts";
import { type Giver, handOverAll, hasReceivers, isEmpty, listReceivers, MARK_WITHIN_MS } from "./departure.ts";

export interface LeavingOptions extends Giver {
  /** Returns the utilization that the brokers without the mark would have with the whole load, or undefined if it is unknown. */
  readonly getUseOfStaying: () => number | undefined;
  /** `cluster.brokers=many` */
  readonly isShared: boolean;
  readonly clock: Clock;
  readonly onBug: (error: unknown) => void;
}

export interface LeaveOrder {
  readonly reason: string;
  /** When the machine ends, by the monotonic clock. */
  readonly endsMs: number;
  /**
   * True if the machine continues after some seconds. That is shorter than a stop, so the broker leaves only if another one can take over.
   */
  readonly isPause: boolean;
}

const MAX_USE = 0.9;
const REPLACEMENT_UNTIL_LEFT_MS = 60_000;
const SERVE_UNTIL_LEFT_MS = 15_000;
/**
 * The delay before the first hand-over. Brokers with the same notice read it up to a second apart. They should all be marked before one of
 * them chooses receivers.
 */
const SETTLE_MS = 1_500;
/**
 * The time for which the empty broker keeps serving. Group members ask their former coordinator within it, and learn of the new one without
 * a refused connection.
 */
const LINGER_MS = 6_000;
/** A machine may end a little later than announced. If it goes on, the mark of a neighbour ends by itself after this time. */
const MARKED_AFTER_END_MS = 60_000;
const CHECK_EVERY_MS = 200;
/** The backoff after a failed attempt. Each attempt may pause the partitions. */
const RETRY_MS = 3_000;

export class Leaving {
  /** Resolves when the broker must drain. */
  readonly whenDue: Promise<LeaveOrder>;
  readonly #options: LeavingOptions;
  readonly #due = Promise.withResolvers<LeaveOrder>();
  readonly #tasks: PeriodicTasks;
  readonly #steps: PeriodicTask;
  #order: LeaveOrder | undefined;
  #settledMs = 0;
  #lastMoment: TimerHandle | undefined;
  /**
   * The state of the mark `leaving`. It is "unknown" because a change that has timed out may still be written. "asked" also covers a
   * cluster whose format has no marks.
   */
  #mark: "none" | "unknown" | "asked" = "none";
  /** The wall-clock end of the mark `notice`, or undefined if that mark need not be set. */
  #avoidUntilMs: number | undefined;
  /** The neighbours that this broker has marked. */
  readonly #marked = new Map<number, BrokerState>();
  #retryMs = 0;
  #lingersUntilMs = 0;
  /** The last known utilization of the brokers that stay. Reports have gaps, for example when the planner changes. */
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

  /** For /readyz. A broker stays ready if its clients will have no other broker. */
  get status(): { readonly text: string; readonly isReady: boolean } | undefined {
    if (this.#order === undefined) return undefined;
    const { reason, isPause } = this.#order;
    return { text: `the broker is leaving: ${reason}`, isReady: !this.#options.isShared || (isPause && !hasReceivers(this.#options)) };
  }

  /** Applies the cloud's current notice. `given` is undefined if there is none, or if it was withdrawn. */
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

  /** Sets the cordon (mark) `notice` for the next `forMs`. */
  avoidFor(forMs: number): void {
    if (!this.#options.isShared) return;
    this.#avoidUntilMs = this.#options.clock.wallMs() + forMs;
    this.#steps.wake();
  }

  /** Returns the hand-over that is under way. It does not reject. */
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

  /** A neighbour may be unable to read notices, as in a container. Marking it is of no use unless another machine can receive. */
  async #markNeighbours({ endsMs }: LeaveOrder): Promise<void> {
    const { metadata, nodeId, clock } = this.#options;
    const { image } = metadata;
    if (!allows(image, "balance") || listReceivers(this.#options).every((id) => shareMachine(image, nodeId, id))) return;
    const unmarked = listNeighbours(image, nodeId).filter((other) => !isLeaving(image, other) && !hasMark(image, other, "notice"));
    const untilMs = clock.wallMs() + Math.max(0, endsMs - clock.monotonicMs()) + MARKED_AFTER_END_MS;
    for (const neighbour of unmarked) this.#marked.set(neighbour.nodeId, neighbour);
    await Promise.all(unmarked.map((neighbour) => metadata.mark(neighbour, "notice", MARK_WITHIN_MS, untilMs)));
  }

  /**
   * Returns the other brokers' utilization if it is a reason to wait. Without the mark, this broker's own capacity would count as theirs.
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
