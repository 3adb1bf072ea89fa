/**
 * One long outage of the cluster's bucket after the other, on volumes with limited IOPS. Near the end of each, a consumer begins to read
 * what was written in it. The upload of the backlog then meets a crash, a second outage or a slow bucket. The nemesis strikes meanwhile.
 */
import type { LogModel } from "../checkers/history.ts";
import type { SimLogs } from "../workloads/logs/sim-logs.ts";
import { type ClientPlace, SimConsumer } from "../workloads/sim-clients.ts";
import type { Workload, WorkloadContext } from "../workloads/workload.ts";
import { isOfSegment, isPut, type StoreFate, type StoreRequest, type StoreRule } from "../world/store-rules.ts";

export const BACKLOG_STRIKES = ["backlog.plain", "backlog.killed", "backlog.crashes", "backlog.relapse", "backlog.slow-bucket"] as const;

const VOLUMES = [
  { iops: 3_000, bytesPerSecond: 125e6 },
  { iops: 300, bytesPerSecond: 12e6 },
  { iops: 200, bytesPerSecond: 2e6 },
];
const CATCH_UP_MS = 8_000;
const MAX_EFFECTS_TO_CRASH = 12;

export class SimBacklogs implements Workload {
  readonly #context: WorkloadContext;
  readonly #logs: SimLogs;
  readonly #place: ClientPlace;
  #readerCount = 0;

  constructor(context: WorkloadContext, logs: SimLogs) {
    this.#context = context;
    this.#logs = logs;
    this.#place = context.place("outages");
  }

  async prepare(): Promise<void> {}

  start(): void {
    this.#context.faults.volumeLimit = this.#place.process.random.pick(VOLUMES);
    this.#context.begin("outages", this.#run());
  }

  stop(): void {}

  async checkAfterRestart(): Promise<void> {}

  async #run(): Promise<void> {
    const { history, faults, isHealed } = this.#context;
    const { random } = this.#place.process;
    // The first idempotent producer and the first transaction of a cluster need the bucket.
    for (await this.#sleep(3, 5); !isHealed(); await this.#sleep(0, 3)) {
      history.disturbances++;
      const fate = random.pick<StoreFate>([{ kind: "refuse" }, { kind: "refuse" }, { kind: "hold-request" }]);
      const outage: StoreRule = ({ isClusterBucket }) => (isClusterBucket ? fate : undefined);
      const starts = new Map(this.#logs.logs.map((log) => [log, log.acknowledgedEnd]));
      await this.#during(outage, () => this.#sleep(6, 20).then(() => this.#readBehind(starts)));
      const strike = random.pick(BACKLOG_STRIKES);
      faults.strikes.hit(strike);
      await this.#during(this.#makeRule(strike, outage), () => this.#sleep(CATCH_UP_MS / 1000, CATCH_UP_MS / 1000));
      history.disturbances--;
      history.disturbedMs = history.nowMs;
    }
  }

  /** The rule acts on the uploads of brokers and evacuators. */
  #makeRule(strike: (typeof BACKLOG_STRIKES)[number], outage: StoreRule): StoreRule {
    const { random, scheduler, clock } = this.#place.process;
    const isUpload = (request: StoreRequest): boolean => isPut(request) && isOfSegment(request);
    let [leftCount, untilMs] = [strike === "backlog.killed" ? 1 : 3, 0];
    return (request) => {
      if (scheduler.nowMs < untilMs) return outage(request);
      if (!isUpload(request) || strike === "backlog.plain") return undefined;
      if (strike === "backlog.slow-bucket") return { kind: "hold-request", until: clock.sleep(3_000 * random.nextFloat() ** 2) };
      const isFirst = leftCount === (strike === "backlog.killed" ? 1 : 3);
      if (leftCount === 0 || !(random.chance(20) || (isFirst && strike !== "backlog.relapse"))) return undefined;
      leftCount--;
      if (strike === "backlog.relapse") untilMs = scheduler.nowMs + 6_000 * random.nextFloat();
      else request.process.armCrash(1 + (isFirst ? 0 : random.nextInt(MAX_EFFECTS_TO_CRASH)), random.chance(50), "store.createOnce");
      return undefined;
    };
  }

  /** Reads each log from where it ended before the outage to where it ends now. The outage goes on for some seconds. */
  #readBehind(starts: ReadonlyMap<LogModel, number>): Promise<void> {
    const { place, begin } = this.#context;
    const name = `consumer behind ${++this.#readerCount}`;
    const reader = new SimConsumer(place(name), name, [...starts.keys()]);
    for (const [log, offset] of starts) reader.positions.set(log, offset);
    reader.stopAt(new Map(starts.keys().map((log) => [log, log.acknowledgedEnd])));
    begin(name, reader.run());
    return this.#sleep(0, 3);
  }

  async #during(rule: StoreRule, wait: () => Promise<void>): Promise<void> {
    const { faults, isHealed } = this.#context;
    if (isHealed()) return;
    faults.storeRules.add(rule);
    await wait();
    faults.storeRules.delete(rule);
  }

  #sleep(fromSeconds: number, toSeconds: number): Promise<void> {
    const { clock, random } = this.#place.process;
    return clock.sleep(1000 * (fromSeconds + random.nextFloat() * (toSeconds - fromSeconds)));
  }
}
