/** Breaks things in a cluster of several brokers: one of them at a time, or something between two. All its choices come from the seed. */
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { History } from "../checkers/history.ts";
import type { Faults } from "../world/faults.ts";
import type { Scheduler } from "../world/scheduler.ts";
import type { SimNetwork } from "../world/sim-network.ts";
import type { SimNode, SimNodes } from "../world/sim-nodes.ts";
import { pickWeighted } from "./nemesis.ts";
import { setClockWrong } from "./wrong-clocks.ts";

/** Weights. */
export interface NodeActions {
  /** The process dies and is started again at once. */
  readonly kill: number;
  /** It dies and stays away for a while: the others must take over. */
  readonly killForLong: number;
  readonly killAll: number;
  readonly crashAtEffect: number;
  readonly drain: number;
  readonly drainForLong: number;
  /** SIGSTOP for a moment, or until the others end it. */
  readonly pause: number;
  /** Nobody reaches the broker. */
  readonly partition: number;
  /** Two brokers do not reach each other. */
  readonly partitionPair: number;
  /** The bucket is away for one broker. */
  readonly storeCutOff: number;
  readonly resets: number;
  readonly storeOutage: number;
  /** All writes to its volume fail, for a moment or until it gives up. */
  readonly deviceErrors: number;
  /** It dies and comes back with a blank volume, for a while. */
  readonly blankVolume: number;
  /** Its wall clock is hours or days off for a while. */
  readonly wrongClock?: number;
}

const MAX_EFFECTS_TO_CRASH = 400;

export interface NodeNemesisOptions {
  readonly scheduler: Scheduler;
  readonly random: SeededRandom;
  readonly faults: Faults;
  readonly network: SimNetwork;
  readonly cluster: SimNodes;
  readonly history: History;
  readonly actions: NodeActions;
  readonly everyMs: number;
  /** So many brokers are left alone, but for their connections with others. */
  readonly untouched: number;
}

export class NodeNemesis {
  isOver = false;
  private readonly options: NodeNemesisOptions;

  constructor(options: NodeNemesisOptions) {
    this.options = options;
  }

  start(): void {
    const { scheduler, random, everyMs, actions, cluster, untouched } = this.options;
    if (this.isOver) return;
    scheduler.post(undefined, random.nextFloat() * 2 * everyMs, "nemesis", () => {
      if (this.isOver) return;
      const action = pickWeighted(random, actions as Required<NodeActions>);
      this.act(action, random.pick(action === "partitionPair" ? cluster.nodes : cluster.nodes.slice(untouched)));
      this.start();
    });
  }

  stop(): void {
    this.isOver = true;
  }

  act(action: keyof NodeActions | undefined, node: SimNode): void {
    const { scheduler, random, faults, network, cluster, history } = this.options;
    const process = node.current?.process;
    if (action === undefined || process === undefined) return;
    scheduler.remember(`nemesis: ${action} ${node.host}`);
    history.disturbedMs = scheduler.nowMs;
    switch (action) {
      case "kill":
        process.kill("at rest");
        break;
      case "killForLong":
        this.stayAway(node);
        process.kill("at rest");
        break;
      case "killAll":
        cluster.restart("at rest");
        break;
      case "crashAtEffect":
        if (random.chance(50)) this.stayAway(node);
        process.armCrash(1 + random.nextInt(MAX_EFFECTS_TO_CRASH), random.chance(50));
        break;
      case "drain":
      case "drainForLong":
        faults.strikes.hit("process.drain");
        if (action === "drainForLong") this.stayAway(node);
        cluster.drain(node);
        break;
      case "pause":
        faults.strikes.hit("process.pause");
        process.pause();
        this.later(random.chance(40) ? this.seconds(4, 15) : this.seconds(0.02, 2), () => process.wake());
        break;
      case "partition":
        faults.strikes.hit("net.partition");
        network.cutOff(node.host, scheduler.nowMs + (random.chance(20) ? this.seconds(4, 20) : this.seconds(0.2, 2)));
        break;
      case "partitionPair": {
        const other = random.pick(cluster.nodes.filter((each) => each !== node));
        faults.strikes.hit("net.partition-of-two");
        network.cutBetween(node.host, other.host, scheduler.nowMs + this.seconds(0.5, 15));
        break;
      }
      case "storeCutOff":
        faults.strikes.hit("store.cut-off");
        faults.hostsWithoutStore.add(node.host);
        this.later(this.seconds(0.5, 15), () => faults.hostsWithoutStore.delete(node.host));
        break;
      case "resets":
        faults.strikes.hit("net.resets");
        network.resetSome(1 + random.nextInt(6), (bound) => random.nextInt(bound));
        break;
      case "storeOutage":
        faults.strikes.hit("store.outage");
        faults.isStoreDown = true;
        this.later(this.seconds(1, 12), () => {
          faults.isStoreDown = false;
        });
        break;
      case "deviceErrors":
        faults.strikes.hit("wal.error-burst");
        faults.hostsWithoutDevice.add(node.host);
        this.later(random.chance(20) ? this.seconds(25, 40) : this.seconds(0.05, 3), () => faults.hostsWithoutDevice.delete(node.host));
        break;
      case "wrongClock":
        faults.strikes.hit("clock.wrong");
        setClockWrong(faults, random, node.host);
        this.later(this.seconds(3, 40), () => faults.clockOffsetsMs.delete(node.host));
        break;
      case "blankVolume":
        cluster.mountBlank(node, this.seconds(2, 12));
        break;
    }
  }

  private stayAway(node: SimNode): void {
    node.awayUntilMs = this.options.scheduler.nowMs + this.seconds(5, 25);
  }

  private later(delayMs: number, run: () => void): void {
    const { scheduler, history } = this.options;
    history.disturbances++;
    scheduler.post(undefined, delayMs, "nemesis.end", () => {
      history.disturbances--;
      history.disturbedMs = scheduler.nowMs;
      if (!this.isOver) run();
    });
  }

  private seconds(from: number, to: number): number {
    return 1000 * (from + this.options.random.nextFloat() * (to - from));
  }
}
