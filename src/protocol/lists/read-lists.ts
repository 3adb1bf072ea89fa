/**
 * Reads the lists of a large message in steps, with a yield after each step. The generated `readXInSteps` functions call the functions in
 * this file.
 */
import { ELEMENTS_IN_STEP, type Steps } from "../../base/work/steps.ts";
import type { Reader } from "../reader.ts";

/**
 * The message size from which lists are read in steps. A smaller message is read at once, because it has at most a few thousand elements.
 */
export const READ_IN_STEPS_FROM_BYTES = 32 * 1024;

type Read<Result> = (reader: Reader, version: number) => Result;

export function* readFlatList<Entry>(reader: Reader, version: number, length: number, read: Read<Entry>): Steps<Entry[]> {
  const entries: Entry[] = [];
  while (entries.length < length) if (entries.push(read(reader, version)) % ELEMENTS_IN_STEP === 0) yield;
  return entries;
}

/** Reads, in steps, a list whose entries contain further lists. */
export function* readNestedList<Entry>(reader: Reader, version: number, length: number, read: Read<Steps<Entry>>): Steps<Entry[]> {
  const entries: Entry[] = [];
  while (entries.length < length) if (entries.push(yield* read(reader, version)) % ELEMENTS_IN_STEP === 0) yield;
  return entries;
}
