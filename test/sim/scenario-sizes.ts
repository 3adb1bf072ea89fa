/** How the brokers of a scenario are sized. The seed picks among the values. */
import type { SeededRandom } from "../unit/support/seeded-random.ts";
import type { Sizes } from "./world/sim-world.ts";

const KIBIBYTE = 1024;
/** Of members of the consumer protocol. */
export const CONSUMER_SESSION_MS = 6_500;

export function pickSizes(random: SeededRandom): Sizes {
  return {
    ringBytes: random.pick([512, 768, 1024]) * KIBIBYTE,
    diskBytes: random.pick([1536, 2048, 4096]) * KIBIBYTE,
    uploadIntervalMs: random.pick([1500, 4000, 8000]),
    uploadSizeBytes: random.pick([64, 128]) * KIBIBYTE,
    snapshotEverySlots: random.pick([8, 20, 50]),
    garbageGraceMs: random.pick([2_000, 10_000]),
    checkpointBatches: random.pick([20, 200, 1_000]),
  };
}

/** The smallest that takes the clients' batches: ring and volume lap every few seconds. */
export function pickTightSizes(random: SeededRandom): Sizes {
  return {
    ...pickSizes(random),
    ringBytes: 256 * KIBIBYTE,
    diskBytes: random.pick([768, 1024]) * KIBIBYTE,
    uploadIntervalMs: random.pick([200, 1000]),
    uploadSizeBytes: 64 * KIBIBYTE,
  };
}

/** Metadata turns over fast: snapshots every few slots, objects swept soon, checkpoints with nearly every upload. */
export function pickRestlessSizes(random: SeededRandom): Sizes {
  return {
    ...pickSizes(random),
    uploadIntervalMs: random.pick([100, 300]),
    snapshotEverySlots: random.pick([3, 5]),
    garbageGraceMs: random.pick([200, 500, 1_000]),
    checkpointBatches: random.pick([1, 5]),
  };
}

/** No merge is due by time, so partitions have a tiny range in each of many objects. Those ranges cause a merge after some seconds. */
export function pickSlowSizes(random: SeededRandom): Sizes {
  const sizes = { ...pickSizes(random), uploadIntervalMs: random.pick([200, 400]), checkpointBatches: 1_000 };
  return { ...sizes, settings: [`merge.interval.ms=${random.pick([200_000, 600_000])}`, "log.cleaner.backoff.ms=5000"] };
}

/** Coordinators rewrite their logs every few seconds, or now and then. */
export function pickRewriteBytes(random: SeededRandom): number {
  return random.pick([2, 8, 32]) * KIBIBYTE;
}

/** Time-outs are looked for often, and there are few coordinators' partitions. */
export function pickTransactionSizes(random: SeededRandom): Sizes {
  return {
    ...pickSizes(random),
    checkpointBatches: random.pick([5, 50, 500]),
    rewriteAboveBytes: pickRewriteBytes(random),
    settings: ["transaction.state.log.num.partitions=2", "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000"],
  };
}

/** Objects come and are cleaned every second. */
export function pickChangelogSizes(random: SeededRandom): Sizes {
  const sizes = pickTransactionSizes(random);
  const settings = [...(sizes.settings ?? []), `log.cleaner.backoff.ms=${random.pick([100, 1_000])}`];
  return { ...sizes, uploadIntervalMs: random.pick([300, 1_000]), checkpointBatches: random.pick([1, 10]), settings };
}

/** Retention is looked at all the time too. */
export function pickForkSizes(random: SeededRandom): Sizes {
  const sizes = pickChangelogSizes(random);
  return { ...sizes, settings: [...(sizes.settings ?? []), "log.retention.check.interval.ms=1000"] };
}

/** Tails are seconds long, and compaction, merges and retention run between the losses. */
export function pickRecoverySizes(random: SeededRandom): Sizes {
  const sizes = pickTransactionSizes(random);
  const settings = [
    ...(sizes.settings ?? []),
    "log.cleaner.backoff.ms=3000",
    "log.retention.check.interval.ms=5000",
    "merge.interval.ms=45000",
  ];
  const [uploadIntervalMs, snapshotEverySlots] = [random.pick([4_000, 8_000]), random.pick([20, 100])];
  // In a quarter of the seeds, commits and reads wait for the volume.
  if (uploadIntervalMs === 8_000 && snapshotEverySlots === 100) settings.push("wal.volume.iops=100");
  return { ...sizes, uploadIntervalMs, snapshotEverySlots, settings };
}

/** Sessions are short, so that members are expelled within seconds, and there are few coordinators' partitions. */
export function pickGroupSizes(random: SeededRandom): Sizes {
  const sessionMs = String(CONSUMER_SESSION_MS);
  return {
    ...pickSizes(random),
    rewriteAboveBytes: pickRewriteBytes(random),
    settings: [
      "group.consumer.min.session.timeout.ms=1000",
      `group.consumer.session.timeout.ms=${sessionMs}`,
      "group.consumer.min.heartbeat.interval.ms=100",
      "group.consumer.heartbeat.interval.ms=1000",
      `group.consumer.assignment.interval.ms=${random.pick([0, 300, 1000])}`,
    ],
  };
}
