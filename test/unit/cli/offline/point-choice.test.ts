/** `--at` of a backup. */
import { expect, test } from "bun:test";
import type { Point } from "../../../../src/backup/point-format.ts";
import { parseAt, readChosenTime } from "../../../../src/cli/offline/point-choice.ts";

const NOW_MS = Date.parse("2027-01-05T15:00:00Z");

test.each([
  ["03:00Z", "2027-01-05T03:00:00.000Z"],
  ["23:30:05 UTC", "2027-01-04T23:30:05.999Z"],
  ["Tue Jan  5 14:00:00 UTC 2027", "2027-01-05T14:00:00.999Z"],
  ["Tue Jan  5 02:00:00 PM UTC 2027", "2027-01-05T14:00:00.999Z"],
  ["Tue Jan  5 14:00:00 -03 2027", "2027-01-05T17:00:00.999Z"],
  ["Tue, 05 Jan 2027 14:00:00 +0530", "2027-01-05T08:30:00.999Z"],
  ["2027-01-05T14:00Z", "2027-01-05T14:00:00.000Z"],
  ["-2h", "2027-01-05T13:00:00.000Z"],
])("%s is %s", (text, time) => {
  expect(parseAt(text, NOW_MS)).toMatchObject({ timeMs: Date.parse(time) });
});

test("a time of day is the last local one, and is explained", () => {
  const choice = parseAt("03:00", new Date(2027, 0, 5, 2).getTime());
  expect(choice).toEqual({ timeMs: new Date(2027, 0, 4, 3).getTime(), warning: expect.stringContaining("is read as") });
});

test.each(["25:00", "20270105", "Tue Jan  5 14:00:00 CST 2027", "Tue Feb 30 14:00:00 UTC 2027"])("%s is rejected", (text) => {
  expect(() => parseAt(text, NOW_MS)).toThrow("--at");
});

test("a number chooses that point, and never another", async () => {
  const points = [10, 20, 20].map((timeMs, index) => ({ number: index + 1, timeMs }) as Point);
  const backup = {
    tryRead: async (number: number) => points[number - 1],
    find: async (atMs: number | undefined) => points.findLast(({ timeMs }) => timeMs <= (atMs ?? 0))!,
  };
  expect(await readChosenTime(parseAt("1", NOW_MS), backup)).toBe(10);
  for (const text of ["2", "4"]) await expect(readChosenTime(parseAt(text, NOW_MS), backup)).rejects.toThrow("--at");
});
