/**
 * Divides the partitions of one leader among the jobs that append their records to an Iceberg table. Fewer jobs write larger Parquet files,
 * while more jobs run in parallel on more workers.
 */

/** The target size of a job, in bytes of record batches. Less data is not worth a separate job. */
export const JOB_BYTES = 64 * 1024 ** 2;
/** The size of unconverted records at which a backlog is converted at once, without waiting for the table's commit interval. */
export const BACKLOG_BYTES = 4 * JOB_BYTES;
/** The maximum number of partitions in a job. It keeps the messages for the job and its result small. */
const MAX_JOB_PARTITIONS = 5_000;

/**
 * Splits the partitions into at most `maxJobs` jobs of similar size. Each job keeps the order of `partitions`. A job has at most
 * `MAX_JOB_PARTITIONS` partitions, and those that fit into no job are left out.
 */
export function splitIntoJobs(partitions: readonly number[], estimateBytes: (partition: number) => number, maxJobs: number): number[][] {
  const sizes = new Map(partitions.slice(0, Math.max(0, maxJobs) * MAX_JOB_PARTITIONS).map((each) => [each, estimateBytes(each)]));
  const totalBytes = sizes.values().reduce((sum, bytes) => sum + bytes, 0);
  const wanted = Math.max(Math.round(totalBytes / JOB_BYTES), Math.ceil(sizes.size / MAX_JOB_PARTITIONS));
  const jobs = Array.from({ length: Math.min(wanted, maxJobs, sizes.size) }, () => ({ bytes: 0, partitions: new Set<number>() }));
  for (const [partition, bytes] of [...sizes].sort(([, left], [, right]) => right - left)) {
    const open = jobs.filter((job) => job.partitions.size < MAX_JOB_PARTITIONS);
    const lightest = open.reduce((best, job) => (job.bytes < best.bytes ? job : best));
    lightest.bytes += bytes;
    lightest.partitions.add(partition);
  }
  return jobs.map((job) => partitions.filter((partition) => job.partitions.has(partition))).filter(({ length }) => length > 0);
}
