/**
 * The background job that speeds up a record search. It skips the batches without a match, which are nearly all batches. It stops at the
 * first batch that has a match, has a record that needs schema decoding, or is damaged. `partition-scan.ts` then examines that batch on the
 * event loop.
 */
import { assert } from "../../../base/assert.ts";
import type { Clock } from "../../../base/clock.ts";
import type { JobKind, JobSteps } from "../../../base/jobs.ts";
import { TimeSlices } from "../../../base/time-slices.ts";
import { compileFilter, type RecordFilter, type RecordSearch } from "../../../client/records/record-filter.ts";
import { DecodeError } from "../../../protocol/codec-error.ts";
import { type BlockCodecs, decompress } from "../../../protocol/compression.ts";
import { IndexedBatch } from "./indexed-batch.ts";
import { needsDecoder, tryMakeKeyTest } from "./record-tests.ts";

export interface SearchInput {
  readonly search: RecordSearch;
  /** Records with a schema are decoded before the filter sees them. */
  readonly decodes: boolean;
}

export interface SearchTools {
  readonly clock: Clock;
  readonly blockCodecs: BlockCodecs;
}

/**
 * The result of one call of `SearchJob.skim`. It counts the batches at the start of the input in which nothing matches, and their records
 * and bytes.
 */
export interface Skimmed {
  readonly batches: number;
  readonly records: number;
  /** The decompressed size of the batches without a match. */
  readonly contentBytes: number;
}

/**
 * The limits of time and decompressed bytes for one call of `SearchJob.skim`. The call returns soon after reaching either, so that the HTTP
 * read that waits for it can keep its own limits.
 */
const STEP = { ms: 50, contentBytes: 2 * 1024 * 1024 };
const MAX_CONTENT_BYTES = 16 * 1024 * 1024;

export class SearchJob implements JobSteps {
  readonly #filter: RecordFilter;
  readonly #decodes: boolean;
  readonly #tools: SearchTools;

  constructor({ search, decodes }: SearchInput, tools: SearchTools) {
    const filter = compileFilter(search);
    assert(!("problem" in filter), "the search has been checked");
    this.#filter = filter;
    this.#decodes = decodes;
    this.#tools = tools;
  }

  /**
   * Searches the batches in order, and counts those before the first one that may have a match. `spans` has two numbers for each batch: its
   * start and its end in `bytes`.
   */
  async skim({ bytes, spans }: { readonly bytes: Uint8Array; readonly spans: readonly number[] }): Promise<Skimmed> {
    const { clock, blockCodecs } = this.#tools;
    const [slices, endMs] = [new TimeSlices(clock, "a search"), clock.monotonicMs() + STEP.ms];
    const done = { batches: 0, records: 0, contentBytes: 0 };
    for (let at = 0; at < spans.length && done.contentBytes < STEP.contentBytes; at += 2) {
      let contentBytes = 0;
      try {
        const batch = new IndexedBatch(bytes.subarray(spans[at], spans[at + 1]), (codec, payload) => {
          const content = decompress(codec, payload, MAX_CONTENT_BYTES, blockCodecs);
          contentBytes = content.length;
          return content;
        });
        if (!(await this.#hasNothing(batch, slices, endMs))) break;
        done.records += batch.count;
      } catch (error) {
        if (error instanceof DecodeError) break;
        throw error;
      }
      done.batches += 1;
      done.contentBytes += contentBytes;
      if (clock.monotonicMs() >= endMs - STEP.ms / 2) break;
    }
    return done;
  }

  close(): void {}

  /** Returns true if no record of the batch matches. It returns false if that is not certain by `endMs`. */
  async #hasNothing(batch: IndexedBatch, slices: TimeSlices, endMs: number): Promise<boolean> {
    const filter = this.#filter;
    const mayBeKey = tryMakeKeyTest(filter, batch, this.#decodes);
    if (mayBeKey !== undefined) return batch.findKey(0, batch.count, mayBeKey) === batch.count;
    for (let index = 0; index < batch.count; index++) {
      const body = batch.getBody(index);
      if (this.#decodes && needsDecoder(filter, body)) return false;
      const check = filter.check(body);
      for (let step = check.next(); ; step = check.next()) {
        if (slices.isOver) {
          await slices.next();
          if (this.#tools.clock.monotonicMs() >= endMs) return false;
        }
        if (step.done && step.value !== "none") return false;
        if (step.done) break;
      }
    }
    return true;
  }
}

export const SEARCH_JOB: JobKind<SearchInput, SearchJob, SearchTools> = {
  name: "search",
  begin: (input, tools) => new SearchJob(input, tools),
};
