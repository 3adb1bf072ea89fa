/**
 * Moves a failed broker's partitions to new leaders in groups, called waves. Each wave moves as soon as its WAL records are uploaded, so
 * the partitions with little to upload become available first. The waves overlap: one upload is built while others are written and
 * committed.
 */
import { assert } from "../base/assert.ts";
import { forEachAtOnce } from "../base/collections/lists.ts";
import type { Random } from "../base/random.ts";
import type { HandOver } from "../partition/hand-over.ts";
import type { LocalStorage } from "../storage/local-storage.ts";
import type { StreamId } from "../storage/types.ts";

/**
 * A failover moves partitions in groups (waves) with this many bytes of records, and uploads each group as one object. With smaller groups,
 * the time saved would not be worth the extra requests.
 */
const WAVE_BYTES = 8 * 1024 * 1024;
/**
 * The approximate limit on the number of groups (waves) in which a failover moves partitions. With more than 128 MiB to upload, the groups
 * get larger instead of more numerous.
 */
const MAX_WAVES = 16;
/** How many groups of partitions (waves) a failover moves at once, so that one group is committed while the next ones are uploaded. */
const PARALLEL_WAVES = 4;

export interface WavesOptions {
  readonly handOver: Pick<HandOver, "handOverIdle">;
  readonly storage: Pick<LocalStorage, "getWaitingBytes">;
}

/**
 * Uploads the WAL records of a failed broker's partitions, and gives the partitions new leaders. Returns how many got a new leader. If it
 * throws partway, those keep their new leaders.
 */
export async function handOverInWaves(ids: readonly StreamId[], { handOver, storage }: WavesOptions): Promise<number> {
  const waves = planWaves(ids.map((id) => ({ id, bytes: storage.getWaitingBytes([id]) })));
  let movedCount = 0;
  await forEachAtOnce(waves, PARALLEL_WAVES, async (wave) => {
    const { moved } = await handOver.handOverIdle(wave);
    movedCount += moved.length;
  });
  return movedCount;
}

export interface SinglyOptions extends Pick<WavesOptions, "handOver"> {
  readonly random: Random;
  readonly onFailed: (id: StreamId, error: unknown) => void;
}

/**
 * Gives a failed broker's partitions new leaders one at a time. This is the fallback after several failed failover attempts, whose cause
 * may be one bad record batch. A partition that cannot be moved stays offline, and the others are still moved. The order is random, so a
 * partition that crashes the process does not block the same partitions in every attempt.
 */
export async function handOverSingly(ids: readonly StreamId[], { handOver, random, onFailed }: SinglyOptions): Promise<number> {
  const left = [...ids];
  let movedCount = 0;
  while (left.length > 0) {
    const picked = left.splice(random.nextInt(left.length), 1);
    try {
      movedCount += (await handOver.handOverIdle(picked)).moved.length;
    } catch (error) {
      onFailed(picked[0]!, error);
    }
  }
  return movedCount;
}

/**
 * Splits a failed broker's partitions into groups (waves). A failover uploads the WAL records of a group together, and then gives its
 * partitions new leaders. The partitions with the fewest bytes to upload come first. Those with nothing to upload form their own group.
 */
export function planWaves(partitions: readonly { readonly id: StreamId; readonly bytes: number }[]): StreamId[][] {
  const totalBytes = partitions.reduce((sum, { bytes }) => sum + bytes, 0);
  const limitBytes = Math.max(WAVE_BYTES, totalBytes / MAX_WAVES);
  const waves: StreamId[][] = [];
  let waveBytes = Number.POSITIVE_INFINITY;
  for (const { id, bytes } of [...partitions].sort((left, right) => left.bytes - right.bytes)) {
    if (waveBytes + bytes > limitBytes || (waveBytes === 0 && bytes > 0)) {
      waves.push([]);
      waveBytes = 0;
    }
    waves.at(-1)?.push(id);
    waveBytes += bytes;
  }
  assert(waves.reduce((count, wave) => count + wave.length, 0) === partitions.length, "a partition is in no wave");
  return waves;
}
