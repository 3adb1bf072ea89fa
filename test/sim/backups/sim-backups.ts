/**
 * Two operators who run `weir backup create --keep`, and one who runs `weir restore --from`. Each command is a process that meets the faults
 * of the buckets. It may be killed, paused or slowed down, or miss an object.
 */
import { openAuditedCluster } from "../../../src/audit/audited-cluster.ts";
import { Backup } from "../../../src/backup/backup.ts";
import type { BackupWorld } from "../../../src/backup/backup-world.ts";
import { createPoint } from "../../../src/backup/create-point.ts";
import type { Point } from "../../../src/backup/point-format.ts";
import { pruneBackup } from "../../../src/backup/pruning.ts";
import { restorePoint } from "../../../src/backup/restore/restore-point.ts";
import { keepTrouble, Trouble } from "../../../src/base/trouble.ts";
import { readBucketIdentity } from "../../../src/metadata/log/bucket-identity.ts";
import { CLUSTER_KEY } from "../../../src/metadata/log/keys.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { RetryingStore } from "../../../src/objectstore/retrying-store.ts";
import { ScopedStore } from "../../../src/objectstore/scoped-store.ts";
import { blockCodecs } from "../../unit/protocol/block-codecs.ts";
import { RecordingLogger } from "../../unit/support/recording-telemetry.ts";
import type { Attempt, TxnModel } from "../checkers/txn-model.ts";
import { pickWeighted } from "../faults/nemesis.ts";
import { simCrc } from "../workloads/sim-batch.ts";
import type { ClientPlace } from "../workloads/sim-clients.ts";
import type { Workload, WorkloadContext } from "../workloads/workload.ts";
import type { Faults } from "../world/faults.ts";
import type { SimProcess } from "../world/process.ts";
import { DELAYED_MS, SimStore } from "../world/sim-store.ts";
import { makeSimJobs } from "../world/sim-world.ts";
import { isOfSegment, isPut, type StoreRule } from "../world/store-rules.ts";
import { WatchedBucket } from "../world/watched-bucket.ts";
import { BackupTally } from "./backup-tallies.ts";
import { Original } from "./original.ts";
import { PointWatch } from "./point-watch.ts";
import { RESTORED_NODE_ID, RestoredCluster } from "./restored-cluster.ts";
import type { BackupsPlan } from "./scenarios.ts";
import { createPipelineTopics, runPipeline } from "./sim-pipeline.ts";

const FOLDER = "vault";
const CREATE_FATES = { none: 8, killed: 5, paused: 2, slow: 1, blind: 1 };
const RESTORE_FATES = { none: 3, killed: 2 };
type Fate = keyof typeof CREATE_FATES;
const KILLED_AT = ["store.put", "store.put", "store.put", "store.get", "store.createOnce", "store.delete", "store.list"];
/** Just below the time after which a request is repeated. */
const SLOW_READ_MS = 14_000;
/** Ends of any command that faults explain. */
const EXCUSED = /^(?:store-(?:unavailable|timeout|outcome-unknown|conflict)|segment-damaged|backup-too-slow|backup-point-pruned)$/;

interface Command {
  readonly world: BackupWorld;
  readonly open: (bucket: MemoryStore) => ObjectStore;
}

export class SimBackups implements Workload {
  readonly #context: WorkloadContext;
  readonly #plan: BackupsPlan;
  readonly #model: TxnModel;
  readonly #place: ClientPlace;
  readonly #vault: WatchedBucket;
  readonly #original: Original;
  readonly #watch: PointWatch;
  readonly #restoredAttempts = new Set<Attempt>();
  #commandCount = 0;

  constructor(context: WorkloadContext, plan: BackupsPlan, model: TxnModel) {
    this.#context = context;
    this.#plan = plan;
    this.#model = model;
    this.#place = context.place("backups");
    const world = this.#makeWorld(this.#place.process);
    this.#vault = new WatchedBucket(world.clock);
    this.#original = new Original(world);
    this.#watch = new PointWatch({
      store: new ScopedStore(this.#vault, FOLDER),
      original: this.#original,
      history: context.history,
      world,
    });
    context.getBucket().watchers.push(this.#original);
    this.#vault.watchers.push(this.#watch);
  }

  prepare(driver: ClientPlace): Promise<void> {
    return createPipelineTopics(driver);
  }

  start(): void {
    const { random } = this.#place.process;
    const keepMs = this.#plan.everyMs * random.pick([0, 3, 6]);
    for (const name of ["backups-1", "backups-2"]) this.#repeat(name, () => this.#create(pickWeighted(random, CREATE_FATES)!, keepMs));
    this.#context.begin("pipeline", runPipeline(this.#context.place("pipeline"), this.#context.isHealed));
    this.#repeat("restores", () => this.#restore());
    if (this.#plan.stallMs !== undefined) this.#repeat("stalls", () => this.#stallUploads(this.#plan.stallMs!));
  }

  stop(): void {}

  /** The model knows the outcome of each transaction by now, and all writers of earlier objects have ended. */
  async checkAfterRestart(): Promise<void> {
    for (const { number, outcome } of this.#restoredAttempts)
      if (outcome !== "committed") this.#context.history.find("aborted-read", `attempt ${number} is ${outcome}, and a restore shows it`);
    // A killed command may have left objects under the next number. They go with that point.
    await this.#create("none", 0);
    await this.#create("none", 0);
    await this.#watch.checkPruned();
  }

  #repeat(name: string, step: () => Promise<unknown>): void {
    const { clock, random } = this.#place.process;
    const run = async (): Promise<void> => {
      for (let dueMs = 0; !this.#context.isHealed(); await clock.sleep(500)) {
        if (clock.monotonicMs() < dueMs) continue;
        await step();
        dueMs = clock.monotonicMs() + random.nextFloat() * 2 * this.#plan.everyMs;
      }
    };
    this.#context.begin(name, run());
  }

  /** The broker goes on serving, and follows the metadata log. */
  async #stallUploads(longestMs: number): Promise<void> {
    const { clock, random } = this.#place.process;
    const { storeRules, strikes } = this.#context.faults;
    const { host } = this.#place.pickHost();
    const rule: StoreRule = (request) =>
      request.process.host === host && isPut(request) && isOfSegment(request) ? { kind: "refuse" } : undefined;
    strikes.hit("upload.stalled");
    storeRules.add(rule);
    await clock.sleep(random.nextFloat() * longestMs);
    storeRules.delete(rule);
  }

  async #create(fate: Fate, keepMs: number): Promise<void> {
    const { history, getBucket } = this.#context;
    const outcome = await this.#run("backup", fate, async ({ world, open }) => {
      const cluster = await openAuditedCluster(open(getBucket()), world);
      const backup = await Backup.openFor(cluster.clusterId, new ScopedStore(open(this.#vault), FOLDER), world);
      const bucket = await readBucketIdentity(open(getBucket()), ["original"]);
      const { point } = await createPoint(
        { cluster, bucket, backup, uploadIntervalMs: this.#plan.uploadIntervalMs, keepMs, repairs: false },
        world,
      );
      const pruned = await pruneBackup(backup, { keepMs, nowMs: point.timeMs, isUrgent: false, isLossAccepted: true }, world);
      if ((pruned?.objects ?? 0) > 0) history.tally(BackupTally.PRUNED);
    });
    this.#judge(outcome, fate === "blind" ? BackupTally.SOURCE_DAMAGED : undefined);
  }

  async #restore(): Promise<void> {
    const { history, scenario } = this.#context;
    const { clock, random } = this.#place.process;
    if (this.#watch.points.length === 0) return;
    const { timeMs } = random.pick(this.#watch.points);
    const bucket = new MemoryStore(clock);
    let point: Point | undefined;
    const restore = async ({ world, open }: Command): Promise<void> => {
      const backup = await Backup.open(new ScopedStore(open(this.#vault), FOLDER), world);
      const accept = (plan: { readonly point: Point }): boolean => {
        point ??= plan.point;
        return point.number === plan.point.number;
      };
      await restorePoint({ backup, atMs: timeMs, target: open(bucket), nodeId: RESTORED_NODE_ID, isForced: false, accept }, world);
    };
    while ((await bucket.head(CLUSTER_KEY)) === undefined) {
      if (!this.#watch.points.some((kept) => (point === undefined ? kept.timeMs === timeMs : kept.number === point.number))) return;
      const fates = Array.from({ length: random.pick([1, 1, 2]) }, () => pickWeighted(random, RESTORE_FATES)!);
      if (fates.length === 2) history.tally(BackupTally.RESTORED_TWICE);
      const outcomes = await Promise.all(fates.map((fate) => this.#run("restore", fate, restore)));
      for (const outcome of outcomes) this.#judge(outcome, "restore-not-empty", "backup-point-missing");
      if (outcomes.some((outcome) => outcome?.code === "restore-not-empty") && this.#context.isHealed()) break;
    }
    if ((await bucket.head(CLUSTER_KEY)) === undefined) return history.find("stuck", `the restore of point ${point?.number} does not end`);
    // A PUT that arrives after the broker has deleted its object would be an orphan.
    await clock.sleep(DELAYED_MS);
    const parts = { original: this.#original, model: this.#model, place: this.#place, world: this.#makeWorld(this.#place.process) };
    const restored = new RestoredCluster({ ...parts, bucket, point: point!, sizes: scenario.pickSizes(random) });
    await restored.check();
    for (const attempt of restored.committed) this.#restoredAttempts.add(attempt);
  }

  #judge(trouble: Trouble | undefined, ...expected: readonly (string | undefined)[]): void {
    if (trouble === undefined) return;
    const { history } = this.#context;
    history.tally(trouble.code);
    if (!EXCUSED.test(trouble.code) && !expected.includes(trouble.code))
      history.find("unexpected-error", `${trouble.code}: ${trouble.message}`);
  }

  /** Resolves when the process has ended. */
  async #run(name: "backup" | "restore", fate: Fate, work: (command: Command) => Promise<void>): Promise<Trouble | undefined> {
    const { history, place, getBucket } = this.#context;
    const { process } = place(`${name}-${++this.#commandCount}`);
    const { clock, random } = process;
    // The rules are the command's own, and outlast the faults.
    const faults: Faults = Object.create(this.#context.faults, { storeRules: { value: new Set([this.#makeRule(process, fate)]) } });
    const open = (bucket: MemoryStore) => new RetryingStore(new SimStore(bucket, process, faults, bucket === getBucket()), clock, random);
    if (fate === "killed") process.armCrash(1 + random.nextInt(random.pick([3, 20])), random.chance(50), random.pick(KILLED_AT));
    if (fate === "paused") {
      const { clock: outside } = this.#place.process;
      outside.schedule(random.nextFloat() * 3 * this.#plan.uploadIntervalMs, () => {
        process.pause();
        outside.schedule(random.nextFloat() * Math.min(40_000, 4 * this.#plan.everyMs), () => process.wake());
      });
    }
    const death = new Promise<"killed">((resolve) => process.deathListeners.add(() => resolve("killed")));
    const outcome = await Promise.race([death, work({ world: this.#makeWorld(process), open }).catch(keepTrouble)]);
    process.kill("done");
    if (outcome === "killed") history.tally(name === "backup" ? BackupTally.KILLED : BackupTally.RESTORE_KILLED);
    return outcome instanceof Trouble ? outcome : undefined;
  }

  #makeRule(process: SimProcess, fate: Fate): StoreRule {
    const { history, isHealed, getBucket } = this.#context;
    let hiddenKey: string | undefined;
    return (request) => {
      const { isClusterBucket, operation, key } = request;
      if (operation === "put" && key.startsWith(`${FOLDER}/`)) this.#watch.notePut(key.slice(FOLDER.length + 1));
      if (!isClusterBucket) return undefined;
      if (isPut(request) || operation === "delete") history.find("backup-writes", `${process.name} sends ${operation} of ${key}`);
      if (operation !== "get" || !isOfSegment(request) || isHealed()) return undefined;
      hiddenKey ??= key;
      if (fate === "blind" && hiddenKey === key) return { kind: "missing" };
      if (fate !== "slow") return undefined;
      const until = this.#place.process.clock.sleep(SLOW_READ_MS).then(async () => {
        if ((await getBucket().head(key)) === undefined) history.tally(BackupTally.VANISHED);
      });
      return { kind: "hold-request", until };
    };
  }

  #makeWorld(process: SimProcess): BackupWorld {
    const { clock, random } = process;
    const onProgress = (text: () => string): void => {
      if (text().startsWith("another command")) this.#context.history.tally(BackupTally.NUMBER_LOST);
    };
    return { clock, random, logger: new RecordingLogger(), crc32c: simCrc, jobs: makeSimJobs(process), blockCodecs, onProgress };
  }
}
