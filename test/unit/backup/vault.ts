/** A backup in memory with the commands on it, and a store whose requests a test sees and disturbs. */
import { openAuditedCluster } from "../../../src/audit/audited-cluster.ts";
import { Backup } from "../../../src/backup/backup.ts";
import type { BackupWorld } from "../../../src/backup/backup-world.ts";
import { type CreateOptions, createPoint } from "../../../src/backup/create-point.ts";
import { type PruneOptions, pruneBackup } from "../../../src/backup/pruning.ts";
import { type RestoreOptions, restorePoint } from "../../../src/backup/restore/restore-point.ts";
import { verifyPoint } from "../../../src/backup/verify-point.ts";
import type { Clock } from "../../../src/base/clock.ts";
import type { BucketIdentity } from "../../../src/metadata/log/bucket-identity.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { listPages, type ObjectStore } from "../../../src/objectstore/object-store.ts";
import { type SendCall, type StoreCall, StoreDecorator } from "../../../src/objectstore/store-decorator.ts";
import { blockCodecs } from "../protocol/block-codecs.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { tableCrc32c as crc32c } from "../support/table-crc32c.ts";
import { makeBlockJobs } from "../support/test-jobs.ts";

/** Unless a test says otherwise, each store stands for this bucket at some time. */
export const HOME: BucketIdentity = { names: ["s3://data/weir"], foundedSeconds: 1_000 };

export class WatchedStore extends StoreDecorator {
  readonly calls: StoreCall[] = [];
  /** Runs before each request. If it rejects, the request is not made. */
  before: (call: StoreCall) => unknown;

  constructor(inner: ObjectStore, before: WatchedStore["before"] = () => {}) {
    super(inner);
    this.before = before;
  }

  get writtenKeys(): readonly string[] {
    return this.calls.filter(isWrite).map(({ key }) => key);
  }

  protected override async pass<Answer>(call: StoreCall, send: SendCall<Answer>): Promise<Answer> {
    await this.before(call);
    this.calls.push(call);
    return send();
  }
}

export function isWrite({ operation }: StoreCall): boolean {
  return operation === "put" || operation === "createOnce" || operation === "delete";
}

export async function listKeys(store: ObjectStore, prefix = ""): Promise<string[]> {
  return (await Array.fromAsync(listPages(store, prefix))).flat().map(({ key }) => key);
}

export async function readObjects(store: ObjectStore): Promise<Map<string, Uint8Array>> {
  return new Map(await Promise.all((await listKeys(store)).map(async (key) => [key, (await store.get(key))!] as const)));
}

/** A memory store has the objects when this returns. */
export function fill<Store extends MemoryStore>(store: Store, objects: Iterable<readonly [string, Uint8Array]>): Store {
  for (const [key, bytes] of objects) void store.put(key, bytes);
  return store;
}

export class Vault {
  readonly memory: MemoryStore;
  readonly store: WatchedStore;
  readonly world: BackupWorld;

  constructor(clock: Clock, seed = 59) {
    this.memory = new MemoryStore(clock);
    this.store = new WatchedStore(this.memory);
    const random = new SeededRandom(seed);
    this.world = { clock, random, logger: new RecordingLogger(), crc32c, jobs: makeBlockJobs(crc32c), blockCodecs, onProgress: () => {} };
  }

  open(): Promise<Backup> {
    return Backup.open(this.store, this.world);
  }

  async create(bucket: ObjectStore, options: Partial<CreateOptions> = {}) {
    const cluster = await openAuditedCluster(bucket, this.world);
    const backup = await Backup.openFor(cluster.clusterId, this.store, this.world);
    return createPoint(
      { cluster, bucket: HOME, backup, uploadIntervalMs: 2_000, keepMs: undefined, repairs: false, ...options },
      this.world,
    );
  }

  async restore(target: ObjectStore, options: Partial<RestoreOptions> = {}) {
    const usual = { atMs: undefined, nodeId: 1, isForced: false, accept: () => true };
    return (await restorePoint({ backup: await this.open(), target, ...usual, ...options }, this.world))!;
  }

  async prune(options: Partial<PruneOptions> = {}) {
    const usual = { keepMs: 0, nowMs: this.world.clock.wallMs(), isUrgent: false, isLossAccepted: false };
    return pruneBackup(await this.open(), { ...usual, ...options }, this.world);
  }

  async listNumbers(): Promise<readonly number[]> {
    return (await (await this.open()).list()).points.map(({ number }) => number);
  }

  /** Of the newest point. */
  async listFaults(): Promise<readonly string[]> {
    const backup = await this.open();
    return (await verifyPoint(backup, await backup.find(undefined), this.world)).faults;
  }
}
