import { expect, test } from "bun:test";
import {
  formatBytes,
  formatDuration,
  formatInteger,
  formatTime,
  toSentence,
  withoutFieldPaths,
} from "../../../../src/console/pages/kit/format.ts";
import { groupUrl } from "../../../../src/console/pages/kit/urls.ts";

test("a 64-bit integer keeps every digit", () => {
  expect(["9223372036854775807", "-100", "-1000", 0].map(formatInteger)).toEqual(["9,223,372,036,854,775,807", "-100", "-1,000", "0"]);
});

test("a size or a duration takes the largest unit that fits", () => {
  expect([0, 999, 999_600, 1_234_000].map(formatBytes)).toEqual(["0 B", "999 B", "1 MB", "1.23 MB"]);
  expect([0.25, 1500, 604_800_000].map(formatDuration)).toEqual(["0.25 ms", "1.5 s", "7 d"]);
});

test("an unknown value is not shown as 0", () => {
  expect([formatInteger(null), formatBytes(undefined), formatDuration(null), formatTime(null)]).toEqual(["–", "–", "–", "–"]);
});

test("a timestamp outside of the calendar is shown as it is", () => {
  expect(formatTime("9223372036854775807")).toBe("9223372036854775807");
});

test("a time names its zone", () => {
  const module = `${import.meta.dir}/../../../../src/console/pages/kit/format.ts`;
  const script = `console.log((await import(${JSON.stringify(module)})).formatTime(Date.UTC(2031, 6, 4, 12)))`;
  const showIn = (TZ: string) => `${Bun.spawnSync([process.execPath, "-e", script], { env: { TZ } }).stdout}`.trim();
  expect(["UTC", "Europe/Zurich", "America/St_Johns"].map(showIn)).toEqual([
    "2031-07-04 12:00:00 UTC",
    "2031-07-04 14:00:00 +02:00",
    "2031-07-04 09:30:00 -02:30",
  ]);
});

test("a message becomes a sentence, but a setting keeps its case", () => {
  expect(["the WAL is full", "retention.ms is wrong."].map(toSentence)).toEqual(["The WAL is full.", "retention.ms is wrong."]);
});

test("a group's id survives the normalization of a URL", () => {
  const paths = ["..", "~a", "a/b?%"].map((id) => new URL(groupUrl(id), "http://localhost").pathname);
  expect(paths).toEqual(["/groups/~..", "/groups/~~a", "/groups/a%2Fb%3F%25"]);
});

test.each([
  ["values.consumer_byte_rate: it must be at least 1", "values.consumer_byte_rate", "consumer byte rate: it must be at least 1"],
  ["topics.0.partitions.1: too high; to.timeMs: too low", "topics.0.partitions.1", "partitions: too high; time ms: too low"],
  ["settings.retention.ms: it is no number", "settings.retention.ms", "retention.ms: it is no number"],
  ["my_topic: it exists", "name", "my_topic: it exists"],
])("the field paths of %p are put into words", (message, field, expected) => {
  expect(withoutFieldPaths(message, field)).toBe(expected);
});
