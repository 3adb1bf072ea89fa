/** How a shaped load is spread over the brokers: by their own metrics, and by the shape and the leaders that a client sees. */
import type { Owners } from "../cluster/load-clients.ts";
import { waitUntil } from "../cluster/stage.ts";
import { type Host, KAFKA_PORT } from "./host.ts";
import { remoteWalKinds } from "./hosts.ts";
import { getDeviationPercent, getWorkAt, type Shape, sum, toRecordsPerSecond } from "./shaped-load.ts";
import type { Figures, Stage } from "./stage.ts";

export const CAPACITY = 16e6;
const BALANCED_PERCENT = 10;
/** Each look costs every broker a page of metrics. */
const CHECK_INTERVAL_MS = 1000;
/** Twice the longest goal, so that a missed goal still has a figure. */
const LIMIT_MS = 360_000;

/** What all scenarios with a shaped load have. */
export const shaped = {
  wals: remoteWalKinds,
  hasShapedLoad: true,
  forbidsClientErrors: true,
  settings: { "broker.capacity": `${CAPACITY}` },
};

export const secondsBetween = (from: number, to: number): number => (to - from) / 1000;

/** Resolves with the time at which the condition was seen to hold. */
export function watchUntil(what: string, condition: () => Promise<boolean>, everyMs = CHECK_INTERVAL_MS): Promise<number> {
  return waitUntil(what, condition, { limitMs: LIMIT_MS, everyMs });
}

/** The leader epoch also shows a partition that has moved away and back. */
export function listMoved(before: Owners, after: Owners): string[] {
  return Object.keys(before).filter((name) => after[name]?.epoch !== before[name]?.epoch);
}

export async function hasMark(host: Host, mark: string): Promise<boolean> {
  const value = new RegExp(`^weir_broker_mark\\{mark="${mark}"\\} (\\S+)`, "m").exec((await host.get("/metrics")).text)?.[1];
  if (value === undefined) throw new Error(`${host.name} has no metric of the mark ${mark}`);
  return Number(value) === 1;
}

export class Spread {
  readonly #stage: Stage;
  #shape: Shape = [];

  private constructor(stage: Stage) {
    this.#stage = stage;
  }

  static async start(stage: Stage, shape: Shape): Promise<Spread> {
    const spread = new Spread(stage);
    await spread.setShape(shape);
    return spread;
  }

  get shape(): Shape {
    return this.#shape;
  }

  /** The hosts whose brokers are ready, the oldest first. */
  get serving(): [Host, ...Host[]] {
    const [first, ...others] = this.#stage.hosts.present.filter((host) => host.isReady);
    if (first === undefined) throw new Error("no broker is ready");
    return [first, ...others];
  }

  async setShape(shape: Shape): Promise<void> {
    await this.#stage.clients.setRates(shape.map(toRecordsPerSecond));
    this.#shape = shape;
  }

  readOwners(): Promise<Owners> {
    return this.#stage.clients.readOwners(`${this.serving[0].address}:${KAFKA_PORT}`);
  }

  async readShapeWork(host: Host): Promise<number> {
    return getWorkAt(this.#shape, await this.readOwners(), host.address);
  }

  /** Of each serving broker. */
  readMetric(name: string): Promise<number[]> {
    return Promise.all(this.serving.map((host) => host.readMetric(name)));
  }

  /** Waits until the brokers' averages have reached this share of the shape's work. */
  async waitMeasured(share = 0.9): Promise<void> {
    await watchUntil("the brokers measure the load", async () => {
      const measured = sum(await this.readMetric("weir_broker_work_bytes_per_second"));
      if (measured < share * sum(this.#shape)) throw new Error(`they measure ${measured} of ${sum(this.#shape)}`);
      return true;
    });
  }

  /** The largest deviation of a broker from the mean, in percent. */
  async readDeviations(): Promise<{ readonly byMetrics: number; readonly byShape: number }> {
    const [uses, owners] = await Promise.all([this.readMetric("weir_broker_use"), this.readOwners()]);
    const works = this.serving.map(({ address }) => getWorkAt(this.#shape, owners, address));
    return { byMetrics: getDeviationPercent(uses), byShape: getDeviationPercent(works) };
  }

  async measureDeviations(when: string): Promise<Figures> {
    const { byMetrics, byShape } = await this.readDeviations();
    return { [`largest deviation ${when}, by metrics, %`]: byMetrics, [`largest deviation ${when}, by the load's weights, %`]: byShape };
  }

  /** Resolves with the time at which each broker is within a tenth of the mean, by both measures. */
  waitBalanced(): Promise<number> {
    return watchUntil("the brokers are balanced", async () => {
      const deviations = await this.readDeviations();
      if (deviations.byMetrics <= BALANCED_PERCENT && deviations.byShape <= BALANCED_PERCENT) return true;
      throw new Error(`the deviations in percent are ${JSON.stringify(deviations)}`);
    });
  }

  /** Resolves with the time at which a partition has moved since `before`. */
  waitMove(before: Owners): Promise<number> {
    return watchUntil("a partition moves", async () => listMoved(before, await this.readOwners()).length > 0);
  }

  /** Watches for this long. Any move is a finding. */
  async forbidMoves(seconds: number, when: string): Promise<Figures> {
    const before = await this.readOwners();
    await Bun.sleep(seconds * 1000);
    const moved = listMoved(before, await this.readOwners());
    if (moved.length > 0) this.#stage.findings.push(`${moved.length} partitions moved ${when}: ${moved.slice(0, 10).join(" ")}`);
    return { [`partitions that moved in ${seconds} s ${when}`]: moved.length };
  }

  /** Prints each broker's work in MB/s by its metrics and by the shape. Its metrics also count the internal topics and the copy loop. */
  async show(when: string): Promise<void> {
    const [measured, owners] = await Promise.all([this.readMetric("weir_broker_work_bytes_per_second"), this.readOwners()]);
    const format = (work: number): string => (work / 1e6).toFixed(1);
    const listed = this.serving.map(
      ({ name, address }, at) => `${name} ${format(measured[at] ?? Number.NaN)} (${format(getWorkAt(this.#shape, owners, address))})`,
    );
    this.#stage.options.say(`  work in MB/s ${when}, by metrics (by weights): ${listed.join(", ")}`);
  }
}
