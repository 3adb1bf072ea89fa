/**
 * The bucket, read at one moment as an auditor would, again and again during a run: what any reader of it could find wrong.
 *
 *   metadata-damaged    the metadata log cannot be followed
 *   metadata-diverged   the newest snapshot and the log give another image than the snapshot before it and the log
 *   metadata-regressed  something that only rises has fallen: slot, leader epochs, committed ends, log starts, WAL positions, producer ids
 *   metadata-hole       a partition's committed ranges do not follow each other, through all pages
 *   missing-object      the image names an object that is not there
 *   stray-object        an object of an epoch that never was
 *
 * After the sweep of the last start `weir audit --scrub` looks at the same bucket, and each of its findings is one of the run: orphaned, missing or corrupt.
 */

import { openAuditedCluster } from "../../../src/audit/audited-cluster.ts";
import { auditBucket } from "../../../src/audit/bucket-audit.ts";
import { describeFinding, type Finding } from "../../../src/audit/findings.ts";
import { auditParcels } from "../../../src/audit/parcel-audit.ts";
import { scrubBucket } from "../../../src/audit/scrub.ts";
import {
  CLUSTER_KEY,
  DATA_PREFIX,
  PARCEL_PREFIX,
  parseParcelKey,
  SNAPSHOT_PREFIX,
  snapshotSlotOf,
  writerEpochOf,
} from "../../../src/metadata/log/keys.ts";
import { MetadataLog } from "../../../src/metadata/log/metadata-log.ts";
import type { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import type { ListPage, ObjectStore } from "../../../src/objectstore/object-store.ts";
import { ScopedStore } from "../../../src/objectstore/scoped-store.ts";
import { RecordingLogger } from "../../unit/support/recording-telemetry.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { simCrc } from "../workloads/sim-batch.ts";
import type { FastBucket } from "../world/fast-bucket.ts";
import type { SimProcess } from "../world/process.ts";
import { makeSimJobs } from "../world/sim-world.ts";
import type { ObjectWatch } from "./object-watch.ts";

type Find = (anomaly: string, detail: string) => void;
type Image = MetadataLog["image"];

export class BucketAudit {
  /** How often the bucket was read. */
  count = 0;
  private readonly bucket: MemoryStore;
  private readonly objects: ObjectWatch;
  private readonly auditor: SimProcess;
  private readonly find: Find;
  readonly #fastBuckets: readonly FastBucket[];
  /** What only rises, by name, as last seen. */
  private readonly seen = new Map<string, number>();

  constructor(bucket: MemoryStore, objects: ObjectWatch, auditor: SimProcess, find: Find, fastBuckets: readonly FastBucket[]) {
    this.#fastBuckets = fastBuckets;
    this.objects = objects;
    this.bucket = bucket;
    this.auditor = auditor;
    this.find = find;
  }

  /** Waits for nothing but promises that are resolved already, so that it sees one moment. `isFinal`: the sweep of the last start is over. */
  async run(isFinal = false, excusedOrphans: ReadonlySet<string> = new Set()): Promise<void> {
    const clusterId = await this.readClusterId();
    if (clusterId === undefined) {
      if (isFinal) this.find("stuck", "no cluster at the end of the run");
      return;
    }
    this.count++;
    const store = new ScopedStore(this.bucket, clusterId);
    const image = await this.open(store, clusterId);
    const other = image === undefined ? undefined : await this.open(await withoutNewestSnapshot(store), clusterId);
    if (image === undefined || other === undefined) return;
    if (image.slot !== other.slot || image.hash !== other.hash) {
      this.find(
        "metadata-diverged",
        `slot ${image.slot} has hash ${image.hashText}, and ${other.hashText} (slot ${other.slot}) from the older snapshot`,
      );
    }
    this.checkRisen(image);
    this.checkRanges(image);
    this.objects.checkInvariant(image);
    await this.checkObjects(store, image);
    if (isFinal) await this.runCommand(excusedOrphans);
  }

  /** The objects that a sweep has yet to delete. It reports nothing, and leaves an unreadable bucket to `run`. */
  async countOrphans(excused: ReadonlySet<string>): Promise<number> {
    const { clock } = this.auditor;
    const world = { clock, random: new SeededRandom(1), logger: new RecordingLogger(), crc32c: simCrc, jobs: makeSimJobs(this.auditor) };
    let count = 0;
    const report = ({ finding, key }: Finding): void => {
      if (finding === "orphaned" && !excused.has(key)) count++;
    };
    await openAuditedCluster(this.bucket, world)
      .then((cluster) => auditBucket({ cluster, clock, report, onProgress: () => {} }))
      .catch(() => {});
    return count;
  }

  /** As `weir audit --scrub` does it (`cli/offline/audit-command.ts`). */
  private async runCommand(excusedOrphans: ReadonlySet<string>): Promise<void> {
    const { clock } = this.auditor;
    const world = { clock, random: new SeededRandom(1), logger: new RecordingLogger(), crc32c: simCrc, jobs: makeSimJobs(this.auditor) };
    const cluster = await openAuditedCluster(this.bucket, world);
    const known = new Set<string>();
    const report = (finding: Finding): void => {
      known.add(finding.key);
      if (finding.finding === "orphaned" && excusedOrphans.has(finding.key)) return;
      this.find(`${finding.finding}-object`, describeFinding(finding));
    };
    await auditBucket({ cluster, clock, report, onProgress: () => {} });
    await auditParcels(cluster, report, async (store) => this.#fastBuckets.find((fast) => fast.store === store)!);
    await scrubBucket({ cluster, world, bytesPerSecond: Number.POSITIVE_INFINITY, state: undefined, save: () => {}, report, known });
  }

  private async open(store: ObjectStore, clusterId: string): Promise<Image | undefined> {
    const dependencies = { store, clock: this.auditor.clock, random: new SeededRandom(1), logger: new RecordingLogger(), crc32c: simCrc };
    try {
      return (await MetadataLog.open(clusterId, false, dependencies)).image;
    } catch (error) {
      this.find("metadata-damaged", error instanceof Error ? error.message : String(error));
      return undefined;
    }
  }

  private checkRisen({ parts }: Image): void {
    this.rise("slot", parts.slot);
    this.rise("controller epoch", parts.controller.epoch);
    this.rise("next producer id", parts.counters.nextProducerId);
    for (const { nodeId, brokerEpoch } of parts.brokersById.values()) this.rise(`epoch of broker ${nodeId}`, brokerEpoch);
    for (const { walId, walEpoch, committed } of parts.wals.values()) {
      this.rise(`epoch of WAL ${walId}`, walEpoch);
      this.rise(`committed LSN of WAL ${walId}`, committed.lsn);
    }
    for (const { topicId, partitions } of parts.topicsById.values()) {
      for (const [index, { leaderEpoch, logStartOffset, committedEndOffset }] of partitions.entries()) {
        this.rise(`leader epoch of ${topicId}-${index}`, leaderEpoch);
        this.rise(`log start of ${topicId}-${index}`, logStartOffset);
        this.rise(`committed end of ${topicId}-${index}`, committedEndOffset);
      }
    }
  }

  private rise(name: string, value: number): void {
    const before = this.seen.get(name);
    if (before !== undefined && value < before) this.find("metadata-regressed", `${name} was ${before} and is ${value}`);
    this.seen.set(name, value);
  }

  private checkRanges(image: Image): void {
    for (const { name, partitions } of image.topicsAndHidden()) {
      for (const [index, { ranges, committedEndOffset }] of partitions.entries()) {
        let end: number | undefined;
        for (const range of this.objects.pages.listLeaves(ranges)) {
          if (end !== undefined && range.baseOffset !== end)
            this.find("metadata-hole", `${name}-${index}: a range from ${range.baseOffset} after one to ${end}`);
          end = range.endOffset;
        }
        if (end !== undefined && end !== committedEndOffset)
          this.find("metadata-hole", `${name}-${index}: the ranges end at ${end}, the committed end is ${committedEndOffset}`);
      }
    }
  }

  /** Every object is referenced, pending (its writer may still commit it) or garbage, and what is referenced is there. */
  private async checkObjects(store: ObjectStore, image: Image): Promise<void> {
    const { parts, slot } = image;
    for (const { object, references } of parts.objects.values()) {
      // Garbage is deleted first and forgotten by the log afterwards.
      if (references > 0 && (await store.head(object.key)) === undefined)
        this.find("missing-object", `${object.key} is in the image and not in the bucket`);
    }
    for (const key of await listAll(store, DATA_PREFIX)) {
      const epoch = writerEpochOf(key);
      if (parts.objects.get(key) !== undefined || epoch === undefined) continue;
      if (epoch > slot) this.find("stray-object", `${key} is of an epoch that never was`);
    }
    for (const key of await listAll(store, PARCEL_PREFIX)) {
      if ((parseParcelKey(key)?.brokerEpoch ?? Number.POSITIVE_INFINITY) > slot)
        this.find("stray-object", `${key} is of an epoch that never was`);
    }
  }

  private async readClusterId(): Promise<string | undefined> {
    const keys = await listAll(this.bucket, "");
    const key = keys.find((each) => each !== CLUSTER_KEY && each.includes("/meta/log/"));
    return key?.slice(0, key.indexOf("/"));
  }
}

async function listAll(store: ObjectStore, prefix: string): Promise<string[]> {
  const keys: string[] = [];
  for (let after: string | undefined; ;) {
    const page = await store.list(prefix, after);
    for (const { key } of page.objects) keys.push(key);
    after = page.next;
    if (after === undefined) return keys;
  }
}

/** The bucket as it was before its newest snapshot, with all of the log that is still there. */
async function withoutNewestSnapshot(store: ScopedStore): Promise<ObjectStore> {
  const slots = (await listAll(store, SNAPSHOT_PREFIX)).filter((key) => key.endsWith("/manifest")).map(snapshotSlotOf);
  const newest = slots.at(-1);
  const hide = async (prefix: string, after?: string): Promise<ListPage> => {
    const page = await store.list(prefix, after);
    const objects = page.objects.filter(
      ({ key }) => newest === undefined || !key.startsWith(SNAPSHOT_PREFIX) || snapshotSlotOf(key) !== newest,
    );
    return { ...page, objects };
  };
  return new Proxy<ObjectStore>(store, {
    get: (target, property) => {
      if (property === "list") return hide;
      const value: unknown = Reflect.get(target, property);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}
