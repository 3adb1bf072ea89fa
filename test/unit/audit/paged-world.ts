/** A cluster whose topic `orders` has one partition in pages, for tests that damage it. */
import { auditBucket } from "../../../src/audit/bucket-audit.ts";
import { describeFinding, type Finding } from "../../../src/audit/findings.ts";
import { scrubBucket } from "../../../src/audit/scrub.ts";
import type { RangeEntry } from "../../../src/metadata/range-run.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import type { CommittedRange } from "../../../src/storage/ports.ts";
import { writeSegment } from "../../../src/storage/segment/segment-writer.ts";
import { commitRange, DEADLINE_MS, objectCommit } from "../controller/cluster-harness.ts";
import { finishBlock } from "../storage/segment/segment-samples.ts";
import { crc32c } from "../storage/storage-harness.ts";
import { AuditedWorld } from "./audited-world.ts";

export class PagedWorld {
  readonly base: AuditedWorld;
  /** Of the segment objects, in the order of their commits. */
  readonly keys: string[] = [];

  private constructor(base: AuditedWorld) {
    this.base = base;
  }

  /**
   * Nine ranges of ten records. The first six are in `lower`, two pages of three, and those are in `top`.
   * `prepare` runs before the pages are made.
   */
  static async open(prepare?: (world: PagedWorld) => Promise<void>) {
    const world = new PagedWorld(await AuditedWorld.open(0));
    await world.append(world.base.topicId, 9);
    await prepare?.(world);
    const lower = [await world.pageOut(0, 30), await world.pageOut(30, 60)] as const;
    return { world, lower, top: await world.pageOut(0, 60) };
  }

  async append(topicId: string, count: number, hasTimestamps = true): Promise<void> {
    const { base, keys } = this;
    for (let done = 0; done < count; done++) {
      const { committedEndOffset: baseOffset, leaderEpoch } = base.broker.image.getPartitionState(topicId, 0)!;
      const [key, endOffset] = [base.broker.makeObjectKey(), baseOffset + 10];
      const maxTimestampMs = hasTimestamps ? baseOffset : -1;
      const blocks = [finishBlock([{ baseOffset, lastOffset: endOffset - 1, maxTimestampMs, length: 100 }], leaderEpoch, true)];
      const bytes = writeSegment(
        [{ stream: { topicId, partition: 0 }, blocks, checkpoint: { bytes: new Uint8Array(4), endOffset } }],
        crc32c,
      );
      await base.store.put(key, bytes);
      keys.push(key);
      const ranges = [commitRange(topicId, 0, baseOffset, endOffset, { hasCheckpoint: true, leaderEpoch })];
      await base.drive(base.broker.commitObject({ ...objectCommit(key, keys.length, ranges), objectSizeBytes: bytes.length }));
    }
  }

  /** Answers the key of the page. */
  async pageOut(baseOffset: number, endOffset: number, topicId = this.base.topicId): Promise<string> {
    const { base } = this;
    // The writer reports its settled count meanwhile.
    await base.drive(base.broker.writeOffObject(base.broker.makeObjectKey()));
    await base.drive(base.clock.sleep(31_000));
    const members = base.broker.image.getPartitionState(topicId, 0)!.ranges.findExactly(baseOffset, endOffset) as readonly RangeEntry[];
    const refusal = await base.drive(base.broker.pageOut({ topicId, partition: 0 }, members, new AbortController().signal));
    if (refusal !== undefined) throw new Error(refusal);
    return base.broker.image.getPartitionState(topicId, 0)!.ranges.find(baseOffset)!.object.key;
  }

  async pageIn(key: string): Promise<void> {
    const { broker, topicId } = this.base;
    const members = await broker.pages.read(key, broker.image.getObject(key)!.object.page!.hash);
    const refusal = await this.base.drive(broker.pageIn(key, { topicId, partition: 0 }, members!));
    if (refusal !== undefined) throw new Error(refusal);
  }

  async fork(name: string, endOffset: number): Promise<string> {
    const { base } = this;
    const fork = { sourceTopicId: base.topicId, endOffsets: [endOffset, 0] };
    const topic = { name, partitionCount: 2, replicationFactor: 1, configs: new Map(), fork };
    await base.drive(base.broker.createTopics([topic], DEADLINE_MS));
    return base.broker.image.getTopic(name)!.topicId;
  }

  /** As a reader finds them, through all pages. */
  async listRanges(topicId: string): Promise<readonly CommittedRange[]> {
    const port = this.base.broker.committedRanges;
    const stream = { topicId, partition: 0 };
    const open = async (range: CommittedRange): Promise<readonly CommittedRange[]> =>
      range.page === undefined ? [range] : (await Promise.all((await port.readPage(stream, range))!.map(open))).flat();
    return (await Promise.all(port.getRanges(stream).map(open))).flat();
  }

  /** As `weir audit --scrub`. */
  async audit(bucket: ObjectStore = this.base.bucket) {
    const { base } = this;
    const findings: Finding[] = [];
    const known = new Set<string>();
    const report = (finding: Finding): void => {
      findings.push(finding);
      known.add(finding.key);
    };
    const cluster = await base.openCluster(bucket);
    const summary = await base.drive(auditBucket({ cluster, clock: base.clock, report, onProgress: () => {} }));
    const scrub = { cluster, world: base.world, bytesPerSecond: Number.POSITIVE_INFINITY, state: undefined, save: () => {}, report, known };
    return { summary, verified: await base.drive(scrubBucket(scrub)), findings, lines: findings.map(describeFinding) };
  }
}
