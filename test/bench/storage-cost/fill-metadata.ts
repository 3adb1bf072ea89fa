/** Ranges and objects as merges leave them in the metadata, without the objects. */
import type { Clock } from "../../../src/base/clock.ts";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import type { Lsn } from "../../../src/storage/types.ts";

/** 3.6 GB in objects of 64 MiB at most. */
const OBJECTS_PER_HOUR = 60;
const RANGE_BYTES = 3_600_000;
const OFFSETS_PER_RANGE = 3_600;
const HOURS_AT_ONCE = 8;

export async function fillMetadata(metadata: BrokerMetadata, clock: Clock, hours: number): Promise<void> {
  const [topic] = metadata.image.topics();
  const { topicId, partitionCount } = topic!;
  const { committed, walId } = metadata.wal;
  const walCommitted = { ...committed, lsn: committed.lsn as Lsn };
  const perObject = Math.max(1, partitionCount / OBJECTS_PER_HOUR);
  const perPartition = Math.max(1, OBJECTS_PER_HOUR / partitionCount);
  const ends = new Float64Array(partitionCount);
  let commits: Promise<unknown>[] = [];
  let count = 0;
  for (let hour = 0; hour < hours; hour++) {
    for (let part = 0; part < perPartition; part++) {
      for (let first = 0; first < partitionCount; first += perObject) {
        const from = Math.ceil(first);
        const ranges = Array.from({ length: Math.min(partitionCount, Math.ceil(first + perObject)) - from }, (_, index) => {
          const partition = from + index;
          const baseOffset = ends[partition]!;
          ends[partition] = baseOffset + OFFSETS_PER_RANGE;
          const endOffset = baseOffset + OFFSETS_PER_RANGE;
          return {
            stream: { topicId, partition },
            leaderEpoch: 0,
            baseOffset,
            endOffset,
            maxTimestampMs: clock.wallMs(),
            sizeBytes: RANGE_BYTES,
            hasCheckpoint: false,
          };
        });
        const objectKey = `data/1-filled-${count++}-0000000000000000-merged`;
        commits.push(metadata.commitObject({ objectKey, objectSizeBytes: 64e6, walId, walCommitted, ranges }));
      }
    }
    if (hour % HOURS_AT_ONCE !== HOURS_AT_ONCE - 1 && hour !== hours - 1) continue;
    await Promise.all(commits);
    commits = [];
  }
}
