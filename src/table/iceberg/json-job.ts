/**
 * Parses a long response of an Iceberg catalog on a background thread. The result is passed to the event loop in pieces, so that the loop
 * never stalls.
 */
import type { JobKind, JobSteps, Jobs } from "../../base/jobs.ts";
import { isObject } from "../../base/text/json.ts";
import { parseLongJson } from "./long-json.ts";

/** Consecutive items of a long JSON array. `path` has the member names that lead from the root of the response to the array. */
interface Piece {
  readonly path: readonly string[];
  readonly items: readonly unknown[];
}

/** The size from which a response is parsed in the background. The event loop parses a shorter text in about a millisecond. */
const JOB_FROM_BYTES = 64 * 1024;
/** The number of JSON array items that the event loop receives at once. A typical item is an Iceberg snapshot of about 600 bytes. */
const PIECE_ITEMS = 100;
/**
 * Arrays are split into pieces only down to this nesting depth. That is enough, because the long arrays are directly inside the response's
 * `metadata` object.
 */
const MAX_DEPTH = 2;

class JsonJob implements JobSteps {
  readonly #pieces: Piece[] = [];

  /** Parses the JSON. Returns the value with its long arrays emptied, and the number of pieces in which `getPiece` returns their items. */
  parse(bytes: Uint8Array): { readonly value: unknown; readonly pieceCount: number } {
    const value = parseLongJson(new TextDecoder().decode(bytes));
    this.#takeArrays(value, []);
    return { value, pieceCount: this.#pieces.length };
  }

  getPiece(number: number): Piece {
    return this.#pieces[number]!;
  }

  close(): void {}

  #takeArrays(value: unknown, path: readonly string[]): void {
    if (Array.isArray(value)) while (value.length > 0) this.#pieces.push({ path, items: value.splice(0, PIECE_ITEMS) });
    if (!isObject(value) || path.length === MAX_DEPTH) return;
    for (const [name, member] of Object.entries(value)) {
      if (isObject(member) || (Array.isArray(member) && member.length > PIECE_ITEMS)) this.#takeArrays(member, [...path, name]);
    }
  }
}

export const JSON_JOB: JobKind<undefined, JsonJob, unknown> = { name: "json", begin: () => new JsonJob() };

/** Parses a catalog's response like `parseLongJson`, but on a background thread if it is long. Returns undefined if it is not JSON. */
export async function parseLongAnswer(bytes: Uint8Array, jobs: Pick<Jobs, "start">): Promise<unknown> {
  if (bytes.length < JOB_FROM_BYTES) return parseLongJson(new TextDecoder().decode(bytes));
  const job = jobs.start(JSON_JOB, undefined);
  try {
    const { value, pieceCount } = await job.step("parse", bytes);
    for (let number = 0; number < pieceCount; number++) {
      const { path, items } = await job.step("getPiece", number);
      (path.reduce((parent, name) => (parent as Record<string, unknown>)[name], value) as unknown[]).push(...items);
    }
    return value;
  } catch (error) {
    // The value is nested too deeply to be sent between threads.
    if ((error as Error).name === "RangeError") return undefined;
    throw error;
  } finally {
    job.close();
  }
}
