// Slow: `npm test` leaves this file to CI.
/** What counts as a typing mistake: every slip in a known key, and no key that real files hold. */
import { describe, expect, test } from "bun:test";
import { SETTINGS } from "../../../../src/config/settings.ts";
import { findMistypedKey } from "../../../../src/config/sources/nearest-key.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { FOREIGN_KEYS } from "../foreign-keys.ts";

const known = [...SETTINGS.keys()];

describe("keys of other programs are not typing mistakes", () => {
  test.each(Object.entries(FOREIGN_KEYS))("%s", (_, keys) => {
    const unknown = keys.filter((key) => !SETTINGS.has(key));
    expect(unknown.length).toBeGreaterThan(keys.length / 2);
    expect(unknown.flatMap((key) => findMistypedKey(key, known) ?? [])).toEqual([]);
  });
});

test.each([
  ["listners", "listeners"],
  ["num.partition", "num.partitions"],
  ["objectstore", "object.store"],
  ["num_partitions", "num.partitions"],
  ["logRetentionMs", "log.retention.ms"],
  ["Advertised.Listener", "advertised.listeners"],
  ["log.rentention.hour", "log.retention.hours"],
  ["wall", "wal"],
])("%s is meant to be %s", (typed, meant) => {
  expect(findMistypedKey(typed, known)).toBe(meant);
});

test("one slip in any known key is found", () => {
  const random = new SeededRandom(7);
  const slips: readonly ((key: string, at: number) => string)[] = [
    (key, at) => key.slice(0, at) + key.slice(at + 1),
    (key, at) => key.slice(0, at) + key.charAt(at) + key.slice(at),
    (key, at) => `${key.slice(0, at)}e${key.slice(at + 1)}`,
    (key, at) => key.slice(0, at) + key.charAt(at + 1) + key.charAt(at) + key.slice(at + 2),
    (key) => key.replaceAll(".", "_"),
    (key) => `${key}s`,
  ];
  const typed = known.flatMap((key) => slips.map((slip) => slip(key, random.nextInt(key.length))));
  const mistakes = typed.filter((key) => !SETTINGS.has(key));
  expect(mistakes.length).toBeGreaterThan(known.length * 5);
  expect(mistakes.filter((key) => findMistypedKey(key, known) === undefined)).toEqual([]);
});
