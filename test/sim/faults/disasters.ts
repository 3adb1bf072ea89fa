/**
 * Loses volumes and machines, reboots machines, and then does what the manual tells an operator to do: `weir wal abandon` for one WAL,
 * `weir restore` for all. The commands are processes of the simulated world, which meet its faults and may die at any effect. The operator
 * repeats them until they succeed. By mistake they are also given for WALs that are intact.
 *
 *   discarded-wal  a command is ready to discard a WAL that is intact on its machine
 *   wrong-loss     a command announces the loss of records that were uploaded
 *   stuck          the commands do not bring the partitions of a lost WAL back
 */
import { Trouble } from "../../../src/base/trouble.ts";
import type { WalState } from "../../../src/metadata/entities.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { isEmptyWalNoted } from "../../../src/metadata/maps/broker-notes.ts";
import { abandonWal, type LostPartition } from "../../../src/recovery/abandonment.ts";
import type { TransactionAtGap } from "../../../src/recovery/open-transactions.ts";
import { type LostWal, restoreCluster } from "../../../src/recovery/restoration.ts";
import { readHeader } from "../../../src/storage/wal/header-store.ts";
import { MemoryWalDevice } from "../../../src/storage/wal/memory-wal-device.ts";
import type { History } from "../checkers/history.ts";
import { simCrc } from "../workloads/sim-batch.ts";
import { KAFKA_PORT } from "../world/broker-launcher.ts";
import type { Faults } from "../world/faults.ts";
import type { SimProcess } from "../world/process.ts";
import type { SimDisk } from "../world/sim-disk.ts";
import type { SimNode, SimNodes } from "../world/sim-nodes.ts";
import { makeSimConfig, type Sizes } from "../world/sim-world.ts";
import { pickWeighted } from "./nemesis.ts";

export interface DisasterPlan {
  /** From the end of one disaster to the next, on average. */
  readonly everyMs: number;
  /** Of a round of `soak.ts --recovery`, so many seeds run this. */
  readonly soakShare: number;
  readonly weights: {
    /** One broker dies, and its volume is gone for good. */
    readonly loseVolume: number;
    /** All machines are replaced, and all volumes are gone. */
    readonly loseCluster: number;
    /** A machine gets a new boot id, and its WALs are intact. */
    readonly reboot: number;
    /** The same, but one of its volumes is gone. */
    readonly rebootWithoutVolume: number;
    /** A command is given although nothing is lost. */
    readonly mistake: number;
  };
}

/** What a soak of these scenarios must have done often. */
export const DISASTER_KINDS: readonly string[] = [
  "machine.reboot",
  "recovery.abandon",
  "recovery.killed",
  "recovery.refused",
  "recovery.restore",
  "wal.lost",
];

const CRASHING_PERCENT = 20;
const MAX_EFFECTS_OF_COMMAND = 60;
/** Of 100 losses, after so many the brokers are started with blank volumes before anybody notices. */
const EARLY_START_PERCENT = 30;
const MISTAKE_AFTER_REBOOT_PERCENT = 70;
/** Where a command runs that cannot reach any volume. */
const OTHER_MACHINE = "the operator's machine";
const MAX_COMMANDS = 40;
const CHECK_INTERVAL_MS = 1_000;

export interface AnnouncedLoss {
  readonly partitions: readonly LostPartition[];
  readonly transactions: readonly TransactionAtGap[];
  /** When the volumes were lost. */
  readonly lostMs: number;
}

export interface DisastersOptions {
  readonly plan: DisasterPlan;
  /** The operator. */
  readonly process: SimProcess;
  readonly cluster: SimNodes;
  readonly sizes: Sizes;
  readonly faults: Faults;
  readonly history: History;
  /** A command has announced this loss and goes ahead. */
  announce(loss: AnnouncedLoss): void;
}

export class Disasters {
  readonly #options: DisastersOptions;
  /** When a volume was last lost. */
  #lostMs = 0;
  #isStopping = false;

  constructor(options: DisastersOptions) {
    this.#options = options;
  }

  /** Begins no more disasters. `run` ends when no partition waits for a lost WAL. */
  stop(): void {
    this.#isStopping = true;
  }

  async run(): Promise<void> {
    const { plan, process, history } = this.#options;
    while (!this.#isStopping) {
      const dueMs = history.nowMs + process.random.nextFloat() * 2 * plan.everyMs;
      do {
        await process.clock.sleep(CHECK_INTERVAL_MS);
        // A partition can be assigned to a lost WAL until its broker has started again.
        await this.#abandonLostWals();
      } while (history.nowMs < dueMs && !this.#isStopping);
      if (!this.#isStopping) await this.#strike();
    }
  }

  /** In place of `run`: one disaster. It ends when all brokers serve again. */
  async strikeOnce(): Promise<void> {
    const { process, cluster } = this.#options;
    await this.#strike();
    while (!cluster.isWhole || (await this.#listLostWals()).length > 0) {
      await process.clock.sleep(CHECK_INTERVAL_MS);
      await this.#abandonLostWals();
    }
  }

  async #strike(): Promise<void> {
    const { plan, process, cluster, history } = this.#options;
    const node = process.random.pick(cluster.nodes);
    const disaster = pickWeighted(process.random, plan.weights);
    process.scheduler.remember(`disaster: ${disaster} ${node.host}`);
    history.disturbedMs = history.nowMs;
    switch (disaster) {
      case "loseVolume":
        return this.#whileStopped([node], async () => {
          this.#lose(node);
          await this.#maybeStartEarly([node]);
          await this.#abandonLostWals();
        });
      case "loseCluster":
        return this.#whileStopped(cluster.nodes, () => this.#loseCluster());
      case "reboot":
      case "rebootWithoutVolume": {
        const neighbours = cluster.nodes.filter(({ machineId }) => machineId === node.machineId);
        return this.#whileStopped(neighbours, async () => {
          cluster.reboot(node.machineId);
          if (disaster === "rebootWithoutVolume") this.#lose(node);
          await this.#pause(3_000);
          if (process.random.chance(MISTAKE_AFTER_REBOOT_PERCENT)) await this.#makeMistake(process.random.pick(neighbours));
          await this.#abandonLostWals();
        });
      }
      case "mistake":
        return this.#makeMistake(node);
    }
  }

  async #loseCluster(): Promise<void> {
    const { cluster, process } = this.#options;
    for (const machineId of new Set(cluster.nodes.map((node) => node.machineId))) cluster.reboot(machineId);
    for (const node of cluster.nodes) this.#lose(node);
    await this.#maybeStartEarly([process.random.pick(cluster.nodes)]);
    for (let count = 0; count < MAX_COMMANDS; count++) {
      await this.#pause(2_000);
      const outcome = await this.#command(this.#pickMachine(), undefined);
      // A broker that was started early has records in its new WAL. The lost ones are abandoned one by one.
      if (outcome === "wal-present") return this.#abandonLostWals();
      if (outcome !== "done") continue;
      const [left] = await this.#listLostWals();
      if (left !== undefined) this.#options.history.find("stuck", `weir restore has succeeded, and partitions wait for WAL ${left.walId}`);
      return;
    }
    this.#options.history.find("stuck", `weir restore has failed ${MAX_COMMANDS} times`);
  }

  /** A command that dies leaves the partitions with its own WAL, which is lost with it. */
  async #abandonLostWals(): Promise<void> {
    const { cluster, history } = this.#options;
    for (let count = 0; count < MAX_COMMANDS; count++) {
      const [lost] = await this.#listLostWals();
      const node = cluster.nodes.find(({ nodeId }) => nodeId === lost?.nodeId);
      if (lost === undefined || node === undefined) return;
      await this.#whileStopped([node], async () => {
        await this.#stopBroker(node);
        await this.#pause(2_000);
        await this.#command(this.#pickMachine(), lost.walId);
      });
    }
    history.find("stuck", `partitions wait for a lost WAL after ${MAX_COMMANDS} runs of weir wal abandon`);
  }

  /** Asks for the intact WAL of `node` to be discarded, on the machine that has it. */
  async #makeMistake(node: SimNode): Promise<void> {
    const { cluster, process } = this.#options;
    const walId = await readWalId(node);
    if (walId === undefined) return;
    // No command can know of an intact WAL on another machine whose broker is down.
    const canRestore = cluster.nodes.every(({ machineId }) => machineId === node.machineId);
    await this.#command(node.machineId, canRestore && process.random.chance(50) ? undefined : walId, true);
  }

  /** Runs `weir wal abandon`, or without `walId` `weir restore`. Resolves with "done", "killed" or the code of its Trouble. */
  async #command(machineId: string, walId: string | undefined, isMistake = false): Promise<string> {
    const { cluster, sizes, faults, process: operator } = this.#options;
    const verb = walId === undefined ? "restore" : "abandon";
    const intact = await this.#listIntactWalIds(machineId);
    const { image } = cluster;
    const { process, getWorld } = cluster.makeCommand(verb, machineId);
    if (!this.#isStopping && operator.random.chance(CRASHING_PERCENT))
      process.armCrash(1 + operator.random.nextInt(MAX_EFFECTS_OF_COMMAND), operator.random.chance(50));
    // After a mistake the operator reads what would be lost, and goes no further.
    const accept = (wals: readonly LostWal[], transactions: readonly TransactionAtGap[]): boolean =>
      this.#checkLoss(wals, intact, image) && !isMistake && this.#announce(wals, transactions);
    const { promise, resolve } = Promise.withResolvers<void>();
    let outcome = "killed";
    process.deathListeners.add(() => operator.post(0, "process.child-ended", resolve));
    const exit = (code: string, message: string): void => {
      outcome = code;
      process.scheduler.remember(`${process.name}: ${code} ${message}`);
      process.post(0, "process.exit", () => process.kill("command ended"));
    };
    process.post(0, "process.start", () => {
      const config = makeSimConfig(process.host, KAFKA_PORT, 1, sizes);
      const work =
        walId === undefined
          ? restoreCluster(config, getWorld(), ({ wals, transactions }) => accept(wals, transactions))
          : abandonWal(config, getWorld(), { walId, accept: (loss) => accept([{ ...loss, walId }], loss.transactions) });
      work.then(
        () => exit("done", ""),
        (error: unknown) => (error instanceof Trouble ? exit(error.code, error.message) : process.bug(error)),
      );
    });
    await promise;
    if (outcome === "killed") faults.strikes.hit("recovery.killed");
    else if (outcome === "done" && !isMistake) faults.strikes.hit(`recovery.${verb}`);
    else if (outcome !== "done" && isMistake) faults.strikes.hit("recovery.refused");
    return outcome;
  }

  /** `before`: the metadata when the command began. False: the announcement is wrong. */
  #checkLoss(wals: readonly LostWal[], intact: ReadonlySet<string>, before: ClusterImage | undefined): boolean {
    const { history } = this.#options;
    const findings = history.findings.length;
    for (const { walId, nodeId, partitions } of wals) {
      if (intact.has(walId) && partitions.length > 0)
        history.find(
          "discarded-wal",
          `WAL ${walId} of broker ${nodeId} is intact on this machine, and has ${partitions.length} partitions`,
        );
      for (const { topic, topicId, partition, committedEndOffset } of partitions) {
        const uploaded = before?.getPartitionState(topicId, partition)?.committedEndOffset ?? 0;
        if (committedEndOffset < uploaded)
          history.find(
            "wrong-loss",
            `${topic}-${partition} is announced as lost from ${committedEndOffset}, and is uploaded to ${uploaded}`,
          );
      }
    }
    return history.findings.length === findings;
  }

  #announce(wals: readonly LostWal[], transactions: readonly TransactionAtGap[]): true {
    const partitions = wals.flatMap((wal) => wal.partitions);
    const names = partitions.map(({ topic, partition, committedEndOffset }) => `${topic}-${partition} from ${committedEndOffset}`);
    this.#options.process.scheduler.remember(`announced as lost: ${names.join(", ")}; open there: ${JSON.stringify(transactions)}`);
    this.#options.announce({ partitions, transactions, lostMs: this.#lostMs });
    return true;
  }

  /** WALs that are on no volume, and whose partitions wait for them. */
  async #listLostWals(): Promise<readonly WalState[]> {
    const intact = await this.#listIntactWalIds();
    const { image } = this.#options.cluster;
    if (image === undefined) return [];
    const isNotedEmpty = ({ nodeId, walId }: WalState): boolean => {
      const broker = image.getBroker(nodeId);
      return broker?.walId === walId && isEmptyWalNoted(image, broker);
    };
    return [...image.parts.wals.values()].filter((wal) => !intact.has(wal.walId) && image.hasPartitionsOf(wal.walId) && !isNotedEmpty(wal));
  }

  /** Default: of all machines. */
  async #listIntactWalIds(machineId?: string): Promise<ReadonlySet<string>> {
    const nodes = this.#options.cluster.nodes.filter((node) => machineId === undefined || node.machineId === machineId);
    return new Set((await Promise.all(nodes.map(readWalId))).filter((walId) => walId !== undefined));
  }

  #lose(node: SimNode): void {
    this.#lostMs = this.#options.history.nowMs;
    this.#options.cluster.loseVolume(node);
  }

  async #maybeStartEarly(nodes: readonly SimNode[]): Promise<void> {
    const { cluster, process } = this.#options;
    if (!process.random.chance(EARLY_START_PERCENT)) return;
    for (const node of nodes) cluster.release(node);
    await this.#pause(8_000);
    for (const node of nodes) cluster.hold(node);
    for (const node of nodes) await this.#stopBroker(node);
  }

  /** With SIGTERM, and with SIGKILL if that takes too long. */
  async #stopBroker(node: SimNode): Promise<void> {
    if (node.current === undefined) return;
    this.#options.cluster.drain(node);
    await this.#pause(3_000);
    node.current?.process.kill("stopped by the operator");
  }

  /** The supervisor does not start these brokers while `work` runs. */
  async #whileStopped(nodes: readonly SimNode[], work: () => Promise<void>): Promise<void> {
    const { cluster } = this.#options;
    for (const node of nodes) cluster.hold(node);
    await work();
    for (const node of nodes) cluster.release(node);
  }

  #pickMachine(): string {
    const { cluster, process } = this.#options;
    return process.random.pick([OTHER_MACHINE, ...cluster.nodes.map(({ machineId }) => machineId)]);
  }

  #pause(atMostMs: number): Promise<void> {
    const { clock, random } = this.#options.process;
    return clock.sleep(random.nextFloat() * atMostMs);
  }
}

/** A volume is formatted once, and reading its header copies all of it. */
const walIds = new WeakMap<SimDisk, string>();

async function readWalId({ disk }: SimNode): Promise<string | undefined> {
  if (walIds.has(disk) || disk.clock === 0) return walIds.get(disk);
  const read = await readHeader(new MemoryWalDevice(disk.bytes.length, disk.bytes), simCrc);
  if (read.kind === "valid") walIds.set(disk, read.header.walId);
  return walIds.get(disk);
}
