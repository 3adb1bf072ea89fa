/**
 * Moves a failed broker's partitions to new leaders in groups, called waves. Each wave moves as soon as its WAL records are uploaded, so
 * the partitions with little to upload become available first. The waves overlap: one upload is built while others are written and
 * committed.
 *
 * A backlog that does not fit into the ring is different. The batches of its partitions lie between each other in the WAL, so each wave would
 * read the whole WAL again. Those partitions form one last wave, which is uploaded in the WAL's order (`storage/upload/wal-order.ts`).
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
/** A careful failover moves the partitions of a backlog in groups, each this many times as large as the one before. */
const CAREFUL_GROWTH = 4;

export interface WavesOptions {
  readonly handOver: Pick<HandOver, "handOverIdle">;
  readonly storage: Pick<LocalStorage, "getWaitingBytes" | "isRecoveredFromDevice">;
}

/**
 * Uploads the WAL records of a failed broker's partitions, and gives the partitions new leaders. Returns how many got a new leader. If it
 * throws partway, those keep their new leaders.
 */
export async function handOverInWaves(ids: readonly StreamId[], { handOver, storage }: WavesOptions): Promise<number> {
  const { backlog = [], others = [] } = Object.groupBy(ids, (id) => (storage.isRecoveredFromDevice(id) ? "backlog" : "others"));
  const waves = planWaves(others.map((id) => ({ id, bytes: storage.getWaitingBytes([id]) })));
  if (backlog.length > 0) waves.push(backlog);
  let movedCount = 0;
  await forEachAtOnce(waves, PARALLEL_WAVES, async (wave) => {
    const { moved } = await handOver.handOverIdle(wave);
    movedCount += moved.length;
  });
  return movedCount;
}

export interface SinglyOptions extends WavesOptions {
  readonly random: Random;
  readonly onFailed: (id: StreamId, error: unknown) => void;
}

/**
 * Gives a failed broker's partitions new leaders one at a time. This is the fallback after several failed failover attempts, whose cause
 * may be one bad record batch. A partition that cannot be moved stays offline, and the others are still moved. The order is random, so a
 * partition that crashes the process does not block the same partitions in every attempt.
 *
 * The partitions of a backlog come last, in groups of 1, 4, 16 and so on, because each group reads the WAL again. If a group fails, its
 * partitions are moved one at a time.
 */
export async function handOverSingly(ids: readonly StreamId[], { handOver, storage, random, onFailed }: SinglyOptions): Promise<number> {
  let movedCount = 0;
  const move = async (group: readonly StreamId[]): Promise<void> => {
    try {
      movedCount += (await handOver.handOverIdle(group)).moved.length;
    } catch (error) {
      if (group.length === 1) onFailed(group[0]!, error);
      else for (const id of group) await move([id]);
    }
  };
  const pick = (left: StreamId[], count: number): StreamId[] =>
    Array.from({ length: Math.min(count, left.length) }, () => left.splice(random.nextInt(left.length), 1)[0]!);
  const backlog = ids.filter((id) => storage.isRecoveredFromDevice(id));
  const others = ids.filter((id) => !storage.isRecoveredFromDevice(id));
  while (others.length > 0) await move(pick(others, 1));
  for (let count = 1; backlog.length > 0; count *= CAREFUL_GROWTH) await move(pick(backlog, count));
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
