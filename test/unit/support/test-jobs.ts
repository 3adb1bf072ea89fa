/**
 * Jobs without threads, for worlds in which a seed decides everything. Steps cross as they do to the job thread: a job gets copies of the
 * lent arrays, which are copied back when the step ends and are then filled with poison.
 */
import { POISON_BYTE } from "../../../src/base/buffer-pool.ts";
import type { Clock } from "../../../src/base/clock.ts";
import type { Crc32c } from "../../../src/base/crc32c.ts";
import { type BlockJobs, type JobKind, type JobSteps, type Jobs, type RunningJob, SPAN_FIELDS } from "../../../src/base/jobs.ts";
import { messageOf } from "../../../src/base/trouble.ts";
import { LocalJob, pickBlockJobs } from "../../../src/base/work/local-job.ts";
import { type JobTools, makeJobTools } from "../../../src/broker/jobs/job-tools.ts";
import { giveArrays, lendArrays, receiveError, resolveArrays, sendError } from "../../../src/machine/job-thread/job-messages.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { blockCodecs } from "../protocol/block-codecs.ts";

/** Runs `work` when the world says. */
export type Schedule = <Result>(work: () => Result) => Promise<Result>;

const AT_ONCE: Schedule = async (work) => work();

/** `cpuMs`: what each compression reports. */
export function makeBlockJobs(crc32c: Crc32c, schedule = AT_ONCE, cpuMs = 0): BlockJobs {
  return {
    zstdCompressBlocks: (bytes, spans, level, maxShare) =>
      schedule(() => {
        for (let at = 0; at < spans.length; at += 2) {
          const block = bytes.subarray(spans[at], spans[at]! + spans[at + 1]!);
          const frame = Bun.zstdCompressSync(block, { level });
          if (frame.length >= maxShare * block.length) continue;
          block.set(frame);
          spans[at + 1] = frame.length;
        }
        return cpuMs;
      }),
    unpackBlock: (stored, isZstd, target) =>
      schedule(() => {
        const crc = crc32c(stored, 0, stored.length);
        try {
          const content = isZstd ? Bun.zstdDecompressSync(stored) : stored;
          if (content.length <= target.length) target.set(content);
          else if (isZstd) throw new Error("larger than allowed");
          return { crc, rawBytes: content.length };
        } catch (error) {
          return { crc, rawBytes: 0, failure: messageOf(error) };
        }
      }),
    copySpans: (source, target, spans, wantsCrc) =>
      schedule(() => {
        for (let at = 0; at < spans.length; at += SPAN_FIELDS) {
          const [from, to, length] = [spans[at]!, spans[at + 1]!, spans[at + 2]!];
          target.set(source.subarray(from, from + length), to);
          if (wantsCrc) spans[at + 3] = crc32c(target, to, to + length);
        }
      }),
  };
}

export interface TestJobOptions {
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly blocks?: BlockJobs;
  /** It decides when a step begins, and when it is reported. */
  readonly schedule?: Schedule;
  /** They replace those of a broker. */
  readonly tools?: Partial<JobTools>;
}

export function makeTestJobs({ clock, crc32c, schedule = AT_ONCE, blocks = makeBlockJobs(crc32c, schedule), tools }: TestJobOptions): Jobs {
  let allTools: JobTools | undefined;
  const getTools = (): JobTools => {
    const parts = { clock, crc32c, jobs: blocks, blockCodecs, keyTables: loadAddon(), objectBytes: 64 << 20, poisonReleased: true };
    allTools ??= { ...makeJobTools(parts), ...tools };
    return allTools;
  };
  const start = <Input, Job extends JobSteps>(kind: JobKind<Input, Job, never>, input: Input) => {
    const copied = structuredClone(input);
    const job = new LocalJob(() => kind.begin(copied, getTools() as never));
    const step = async (name: string, stepInput: unknown, signal?: AbortSignal): Promise<unknown> => {
      signal?.throwIfAborted();
      const lent: Uint8Array[] = [];
      const sent = structuredClone(lendArrays(stepInput, lent));
      const borrowed = await schedule(() => lent.map((bytes) => new Uint8Array(bytes)));
      const [outcome] = await Promise.allSettled([job.step(name, resolveArrays(sent, borrowed), signal)]);
      const result = outcome.status === "fulfilled" ? structuredClone(giveArrays(outcome.value, borrowed, [])) : undefined;
      await schedule(() => {
        for (const [at, bytes] of borrowed.entries()) lent[at]!.set(bytes);
        for (const bytes of borrowed) bytes.fill(POISON_BYTE);
      });
      if (outcome.status === "fulfilled") return resolveArrays(result, lent);
      throw signal?.aborted === true ? signal.reason : receiveError(sendError(outcome.reason));
    };
    return { step, close: () => job.close() } as RunningJob<Job>;
  };
  return { ...pickBlockJobs(blocks), start };
}
