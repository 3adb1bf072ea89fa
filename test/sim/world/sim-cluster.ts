/**
 * The broker of a run and who keeps it alive: one node id, one volume, one bucket. A supervisor starts the process again after each death, now on the same
 * machine, now on an empty one; a takeover starts a second one while the first is paused, which then wakes as a zombie.
 */
import { WAL_BLOCK_BYTES } from "../../../src/storage/wal/wal-device.ts";
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { HostAndPort, Target } from "../workloads/sim-routes.ts";
import { BrokerLauncher, type Incarnation, KAFKA_PORT, type LauncherOptions } from "./broker-launcher.ts";
import type { SimProcess } from "./process.ts";
import { SimDisk } from "./sim-disk.ts";
import { WatchedBucket } from "./watched-bucket.ts";

const NODE_ID = 1;

/** Who serves in a run, as the clients and the run itself see them. `sim-nodes.ts` has several. */
export interface SimBrokers {
  readonly bucket: WatchedBucket;
  makeProcess(name: string, host: string): SimProcess;
  /** Where clients go that know no better. */
  pickHost(random: SeededRandom): HostAndPort;
  /** See `ClientPlace.isCurrent`. */
  isCurrent(host: string, target?: Target): boolean;
  /** All faults are over: whoever is paused goes on. */
  wake(): void;
  /** Whatever serves dies, and is started again. */
  restart(why: string): void;
  /** Processes that were replaced and have not ended. */
  listLeftovers(): readonly string[];
}

export class SimCluster implements SimBrokers {
  readonly bucket: WatchedBucket;
  readonly disk: SimDisk;
  readonly launcher: BrokerLauncher;
  current: Incarnation | undefined;
  /** Paused ones that were replaced, and those that have not died yet. */
  readonly zombies: Incarnation[] = [];
  starts = 0;
  private readonly options: LauncherOptions;
  private readonly random: SeededRandom;
  private machine = 1;
  wallOffsetMs = 0;

  constructor(options: LauncherOptions) {
    this.options = options;
    this.launcher = new BrokerLauncher(options);
    this.random = this.launcher.random;
    this.bucket = new WatchedBucket(this.makeProcess("bucket", "bucket").clock);
    this.disk = new SimDisk(options.sizes.diskBytes);
  }

  makeProcess(name: string, host: string): SimProcess {
    return this.launcher.makeProcess(name, host);
  }

  /** Who serves, now and then who did. */
  pickHost(random: SeededRandom): HostAndPort {
    const zombie = this.zombies.at(-1);
    if (zombie !== undefined && random.chance(30)) return { host: zombie.process.host, port: KAFKA_PORT };
    return { host: this.current?.process.host ?? `machine-${this.machine}`, port: KAFKA_PORT };
  }

  isCurrent(host: string): boolean {
    return this.current?.process.host === host;
  }

  wake(): void {
    for (const zombie of this.zombies) zombie.process.wake();
    this.current?.process.wake();
  }

  restart(why: string): void {
    this.current?.process.kill(why);
  }

  listLeftovers(): readonly string[] {
    return this.zombies.map(({ process }) => process.name);
  }

  /** Starts a process that takes the volume from whoever has it. */
  start(): void {
    const process = this.makeProcess(`broker-${++this.starts}`, `machine-${this.machine}`);
    process.wallOffsetMs = this.wallOffsetMs + process.wallOffsetMs;
    const { bucket, disk } = this;
    const incarnation = this.launcher.launch({
      process,
      nodeId: NODE_ID,
      bucket,
      disk,
      onTrouble: ({ code }) => {
        // The fence is a proven death: whoever has lost the volume and still answers is killed by whoever keeps processes.
        if (code === "broker-alive") for (const zombie of [...this.zombies]) zombie.process.kill("replaced and still alive");
      },
    });
    this.current = incarnation;
    process.deathListeners.add(() => this.died(incarnation));
  }

  /** SIGTERM: the process ends when it has drained. */
  drain(): void {
    if (this.current !== undefined) this.launcher.drain(this.current);
  }

  /**
   * Bits flip on the volume below the position up to which the bucket has everything: nobody may miss what lay there. The volume is a cache of it for readers, who
   * must see the damage; no start may come upon it. False when the broker does not serve or nothing lies there.
   */
  rotBelowCommitted(): boolean {
    const { current } = this;
    const usedBlocks = current?.world.getUsedWalBlocks();
    if (current?.broker === undefined || usedBlocks === undefined) return false;
    return this.disk.rotBelow(usedBlocks * WAL_BLOCK_BYTES, this.random);
  }

  /** The next start is on another machine, with nothing but volume and bucket. */
  moveToEmptyMachine(): void {
    this.machine++;
  }

  /** Replaces the current process, which is paused now and wakes after `wakeInMs`. */
  takeOver(wakeInMs: number): void {
    const { current } = this;
    if (current === undefined || current.process.state !== "running") return;
    current.process.pause();
    this.zombies.push(current);
    this.moveToEmptyMachine();
    this.start();
    this.options.scheduler.post(undefined, wakeInMs, "nemesis.wake", () => current.process.wake());
  }

  private died(incarnation: Incarnation): void {
    const { scheduler, faults } = this.options;
    const at = this.zombies.indexOf(incarnation);
    if (at >= 0) this.zombies.splice(at, 1);
    faults.crashPoints.hit((incarnation.process.crashPoint ?? "unknown").replace(/^fenced: .*/, "fenced"));
    if (this.current !== incarnation) return;
    this.current = undefined;
    const delayMs = 20 + this.random.nextFloat() * (this.random.chance(10) ? 3000 : 300);
    if (this.random.chance(40)) {
      this.moveToEmptyMachine();
      faults.strikes.hit("restart.empty-machine");
    } else faults.strikes.hit("restart.same-machine");
    scheduler.post(undefined, delayMs, "supervisor.start", () => {
      if (this.current === undefined) this.start();
    });
  }
}
