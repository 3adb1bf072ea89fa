/**
 * Gives a failed broker's partitions new leaders in waves, each as soon as its WAL records are uploaded. So those with little to upload are
 * back first, and one upload is built while others are written and committed.
 */
import { forEachAtOnce } from "../base/collections/lists.ts";
import type { Random } from "../base/random.ts";
import type { HandOver } from "../partition/hand-over.ts";
import type { LocalStorage } from "../storage/local-storage.ts";
import type { StreamId } from "../storage/types.ts";

/** A wave's records are one object. Smaller waves cost more requests and slots than they save. */
const WAVE_BYTES = 8 * 1024 * 1024;
/** A larger rest is in larger waves. */
const MAX_WAVES = 16;
/** One is committed while the next ones are uploaded. */
const PARALLEL_WAVES = 4;

export interface WavesOptions {
  readonly handOver: Pick<HandOver, "handOverIdle">;
  readonly storage: Pick<LocalStorage, "getWaitingBytes">;
}

/** Returns how many partitions have moved. Rejects with a Trouble; waves that were handed over stay so. */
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
 * For a WAL whose evacuation has failed again and again, perhaps because of one batch. A partition that fails stays with the WAL, and the
 * others go on. The order is random, so a partition that ends the process lets others pass in each attempt.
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

/** The partitions with the fewest bytes come first. Those without any are a wave by themselves, which needs no upload. */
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
  return waves;
}
