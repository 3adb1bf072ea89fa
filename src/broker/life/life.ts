/**
 * Starts and stops a broker, and reacts to SIGTERM and to the cloud's notices that the machine will be terminated. `weir start` and the
 * simulator both run it.
 *
 * - Normally the broker just serves clients.
 * - After SIGTERM the broker shuts down gracefully (drains). The result is "stopped".
 * - After a termination notice the broker leaves the cluster and drains. The result is "left". The process does not exit then, because its
 *   supervisor would start it again. Instead it executes its program again, and that start is held.
 * - A *held* start waits until there has been no notice for 60 s. Any start that finds a termination notice is held.
 */
import type { Trouble } from "../../base/trouble.ts";
import { NoticeWatch, type StandingNotice } from "../../cloud/notice-watch.ts";
import type { LeaveOrder } from "../../cluster/moves/leaving.ts";
import type { Config } from "../../config/config.ts";
import { startHttpAlone } from "../wire-http.ts";
import { type Broker, buildBroker, type StartOptions } from "../wire-up.ts";
import type { World } from "../world.ts";

export interface LifeOptions extends StartOptions {
  /** True if this process has already run a broker, which left the cluster because of the cloud's termination notice. */
  readonly isAfterNotice?: boolean;
}

export type LifeEnd =
  | { readonly kind: "stopped"; readonly isClean: boolean }
  | { readonly kind: "left" }
  | { readonly kind: "fenced"; readonly trouble: Trouble };

const QUIET_MS = 60_000;
/** After the cloud's termination notice, a graceful shutdown is given at least this long, even if the notice's deadline has passed. */
const LEAST_DRAIN_MS = 2_000;

/** Resolves when the broker serves. Rejects with a `Trouble` error if it cannot start. */
export async function beginLife(config: Config, world: World, options: LifeOptions = {}): Promise<Life> {
  const cloud = world.findCloud();
  if (cloud === undefined) return new Life(await buildBroker(config, world, options), undefined, config, world);
  world.logger.info("cloud.watching", `this broker polls ${cloud.name} once a second for notices that the machine will be terminated`, {
    cloud: cloud.name,
  });
  const watch = new NoticeWatch(cloud, world);
  try {
    await watch.whenRead;
    const isHeld = options.isAfterNotice === true || (watch.due !== undefined && watch.due.kind !== "pause");
    if (isHeld) await hold(watch, config, world);
    const broker = await buildBroker(config, world, isHeld ? { ...options, startedMs: world.clock.monotonicMs() } : options);
    return new Life(broker, watch, config, world);
  } catch (error) {
    watch.close();
    throw error;
  }
}

/** Delays the start until the cloud has shown no termination notice for `QUIET_MS`. Only the HTTP listener is open meanwhile. */
async function hold(watch: NoticeWatch, config: Config, world: World): Promise<void> {
  const { clock, logger } = world;
  const describe = (): string =>
    `the broker delays its start after a termination notice from the cloud: ${watch.due?.reason ?? "it starts when the notice has been gone for 60 s"}`;
  const http = startHttpAlone(config, world, () => [describe()]);
  logger.info("broker.held", describe());
  for (let noticedMs = clock.monotonicMs(), wasDue = false; wasDue || clock.monotonicMs() - noticedMs < QUIET_MS;) {
    await clock.sleep(1_000);
    const isDue = watch.due !== undefined;
    if (isDue || wasDue) noticedMs = clock.monotonicMs();
    wasDue = isDue;
  }
  await http.close();
}

export class Life {
  readonly broker: Broker;
  /** When this resolves, the process must exit or run its program again. */
  readonly whenEnded: Promise<LifeEnd>;
  readonly #config: Config;
  readonly #world: World;
  readonly #end = Promise.withResolvers<LifeEnd>();
  #isDraining = false;
  #isStopping = false;

  constructor(broker: Broker, watch: NoticeWatch | undefined, config: Config, world: World) {
    this.broker = broker;
    this.#config = config;
    this.#world = world;
    this.whenEnded = this.#end.promise.finally(() => watch?.close());
    broker.whenFenced.then((trouble) => this.#end.resolve({ kind: "fenced", trouble }));
    if (watch !== undefined) this.#follow(watch);
  }

  /**
   * Shuts the broker down gracefully after a signal such as SIGTERM. Unlike after a termination notice, it does not wait for a replacement
   * broker. `whenEnded` then resolves with "stopped".
   */
  stop(signal: string): void {
    this.#isStopping = true;
    this.#drain(signal, Number.POSITIVE_INFINITY);
  }

  #follow(watch: NoticeWatch): void {
    const { clock } = this.#world;
    const { leaving } = this.broker;
    let followed: StandingNotice | undefined;
    const update = (): void => {
      const { due, recommendation } = watch;
      leaving.follow(due && toOrder(due));
      if (recommendation !== undefined && recommendation !== followed) leaving.avoidFor(recommendation.endsMs - clock.monotonicMs());
      followed = recommendation;
    };
    watch.onRead(update);
    update();
    leaving.whenDue.then(({ reason, endsMs }) => this.#drain(reason, Math.max(LEAST_DRAIN_MS, endsMs - clock.monotonicMs())));
  }

  #drain(reason: string, leftMs: number): void {
    if (this.#isDraining) return;
    this.#isDraining = true;
    this.broker
      .drain(reason, this.#config.getNumber("drain.timeout.ms"), leftMs)
      .then((isClean) => this.#end.resolve(this.#judgeDrain(isClean)), this.#world.onBug);
  }

  #judgeDrain(isClean: boolean): LifeEnd {
    if (this.#isStopping) return { kind: "stopped", isClean };
    // The result "left" keeps the process alive although its broker has stopped. That is allowed only if the metadata log has recorded the
    // stop. Otherwise the process must exit, because the other brokers on its machine do not fail over a broker whose process is alive.
    return isClean && this.broker.isStopRecorded ? { kind: "left" } : { kind: "stopped", isClean: false };
  }
}

function toOrder({ kind, reason, endsMs }: StandingNotice): LeaveOrder {
  return { reason, endsMs, isPause: kind === "pause" };
}
