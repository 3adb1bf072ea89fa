import { expect, test } from "bun:test";
import { explainTime, parsePlace, parseTime, refuseTimeAsOffset } from "../../../../../src/cli/remote/records/positions.ts";

const parse = (text: string) => parsePlace("--from", text, 10_000_000);
const withRemedy = (remedy: string) => expect.objectContaining({ code: "usage", remedy: expect.stringContaining(remedy) });

test("places to consume from", () => {
  expect(parse("beginning")).toEqual({ kind: "place", timestamp: -2n });
  expect(parse("17")).toEqual({ kind: "offset", offset: 17n });
  expect(parse("@17")).toEqual({ kind: "place", timestamp: 17n });
  for (const text of ["1970-01-01T00:00:01Z", "1970-01-01 01:00:01+01:00", "1970-01-01 00:00:01 UTC", "1970-01-01T01:00:01.000+0100"])
    expect(parse(text)).toEqual({ kind: "place", timestamp: 1000n });
  expect(parse("2024-02-29")).toEqual({ kind: "place", timestamp: 1_709_164_800_000n });
  expect(() => parse("-1")).toThrow('invalid value for --from: "-1"');
});

test.each([
  ["2026-02-30", "no day 2026-02-30"],
  ["2026-04-31T12:00:00Z", "no day 2026-04-31"],
  ["2026-13-01 10:00", "no day 2026-13-01"],
  ["2026-05-01T25:00:00Z", "a time such as"],
  ["2026-05-01 12:00 CST", "a time such as"],
  ["01/02/2026", "a time such as"],
  ["Mon Feb 30 12:00:00 UTC 2026", "a time such as"],
  ["Mon Feb 2 25:00:00 UTC 2026", "a time such as"],
  ["Mon Feb 2 12:00:00 +9999 2026", "date -R"],
  ["2026-05-01 (noon)", "a time such as"],
  ["1969-12-31T23:59:59.999Z", "begin in 1970"],
  ["@1798300000", "write @1798300000000 for 2026-12-26T15:46:40Z"],
  ["@9999999999999999", "a time such as"],
])("%s is no time", (text, remedy) => {
  expect(() => parse(text)).toThrow(withRemedy(remedy));
});

test("a place can be a time of day or the output of date, and only a delivery looks ahead", () => {
  const outputs = [
    "Thu Jan  1 01:00:00 UTC 1970",
    "Thu Jan  1 01:00:00 PM +12 1970",
    "Thu, 01 Jan 1970 06:30:00 +0530",
    "Thu 01 Jan 1970 01:00:00 AM GMT",
  ];
  for (const text of ["01:00Z", ...outputs]) expect(parse(text)).toEqual({ kind: "place", timestamp: 3_600_000n });
  expect(parseTime("--deliver-at", "01:00Z", 10_000_000, { isFuture: true })).toBe(90_000_000n);
  expect(() => parseTime("--deliver-at", "-1h", 10_000_000, { isFuture: true })).toThrow("--deliver-at");
  expect(() => parse("Thu Jan  1 01:00:00 CST 1970")).toThrow("--from");
});

test("a time without a zone is explained", () => {
  expect(explainTime("2026-05-01 12:00", "noon")).toEndWith("names no time zone, and is read as noon");
  expect(["2026-05-01T12:00Z", "2026-05-01 12:00+01", "2026-05-01"].map((text) => explainTime(text, ""))).toEqual(Array(3).fill(undefined));
});

test("a local time is rejected if a change of the clocks skips or repeats it", () => {
  const before = Temporal.Now.timeZoneId();
  process.env.TZ = "Europe/Berlin";
  try {
    expect(parse("2026-05-01 9:00")).toEqual(parse("2026-05-01T07:00Z"));
    for (const text of ["2026-03-29 02:30", "2026-10-25T02:30"]) expect(() => parse(text)).toThrow(withRemedy("skips or repeats"));
  } finally {
    process.env.TZ = before;
  }
});

test("a number that looks like a time is an offset only where a partition has reached it", () => {
  const check = (text: string, end: bigint) => () => refuseTimeAsOffset("--to", parse(text), [0n, end]);
  for (const text of ["1798300000", "1798300000000", "1798300000000000"])
    expect(check(text, 5n)).toThrow(withRemedy("write @1798300000000"));
  expect(check("20260501", 5n)).toThrow(withRemedy("write 2026-05-01"));
  expect(check("1798300000", 1_798_300_000n)).not.toThrow();
  expect(check("999999999999", 5n)).not.toThrow();
});

test("a duration with a minus is a time ago, and a bare number is refused", () => {
  expect(["-1h", "-1h30m", "-3 days"].map(parse)).toEqual([6_400_000n, 4_600_000n, 0n].map((timestamp) => ({ kind: "place", timestamp })));
  for (const text of ["-5", "-1M", "-1x"]) expect(() => parse(text)).toThrow("--from");
});
