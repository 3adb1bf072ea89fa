/** One line an event in both formats, nothing of a client's splits it, repeats are counted. */
import { expect, test } from "bun:test";
import { EVENTS } from "../../../src/telemetry/events.ts";
import { rateLimitOf } from "../../../src/telemetry/log-rate-limits.ts";
import { StructuredLogger } from "../../../src/telemetry/logger.ts";
import { ManualClock } from "../support/manual-clock.ts";

function makeLogger(format: "text" | "json", level: "debug" | "info" | "warn" = "info") {
  const clock = new ManualClock();
  const lines: string[] = [];
  return {
    clock,
    lines,
    logger: new StructuredLogger({ clock, level, format, write: (line) => lines.push(line) }),
  };
}

test("text: one line, values quoted where needed, control characters escaped", () => {
  const { logger, lines } = makeLogger("text");
  logger.info("broker.started", "Weir serves", {
    nodeId: 1,
    name: "a b",
    plain: "x/y:z",
    nothing: null,
    absent: undefined,
    evil: "a\nb\u001b[31m",
  });
  expect(lines).toEqual([
    '2023-11-14T22:13:20.000Z INFO broker.started Weir serves nodeId=1 name="a b" plain=x/y:z nothing=null evil="a\\nb\\u001b[31m"\n',
  ]);
});

test("json: one object a line", () => {
  const { logger, lines } = makeLogger("json");
  logger.warn("broker.woken", 'says "hi"\n', { count: 2 });
  expect(lines.length).toBe(1);
  expect(JSON.parse(lines[0] ?? "")).toEqual({
    time: "2023-11-14T22:13:20.000Z",
    level: "warn",
    event: "broker.woken",
    message: 'says "hi"\n',
    count: 2,
  });
  expect(lines[0]?.indexOf("\n")).toBe((lines[0]?.length ?? 0) - 1);
});

test("levels below the configured one are silent", () => {
  const { logger, lines } = makeLogger("text", "warn");
  logger.debug("broker.woken", "a");
  logger.info("broker.woken", "a");
  logger.error("broker.woken", "a");
  expect(lines.length).toBe(1);
});

test("repeats are counted and the count is written when the window ends", async () => {
  const { clock, logger, lines } = makeLogger("text");
  for (let index = 0; index < 13; index++) logger.warn("broker.woken", "again", { index });
  logger.warn("broker.woken", "something else");
  expect(lines.length).toBe(6);
  await clock.advance(10_000);
  expect(lines.at(-1)).toContain("WARN log.repeated again event=broker.woken times=8");
  logger.warn("broker.woken", "again");
  expect(lines.length).toBe(8);
});

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
const CLOSED = "connection.closed-by-broker";

test("a client that retries every 2 s: one line for each of its APIs, then a count an hour", async () => {
  const { clock, logger, lines } = makeLogger("text");
  for (let second = 0; second < 4 * 3_600; second += 2) {
    for (const api of ["Metadata", "Produce"]) {
      logger.warn(CLOSED, `${api} version 0 is not served`, { client: "old", api, remote: `10.0.0.7:${1024 + (second % 60_000)}` });
    }
    if (second === 0) expect(lines).toHaveLength(2);
    await clock.advance(2_000);
  }
  expect(lines).toHaveLength(2 * 2 * 4);
  const counts = lines.filter((line) => line.includes(" log.repeated "));
  expect(counts[0]).toContain(`WARN log.repeated Metadata version 0 is not served event=${CLOSED} times=1799 client=old api=Metadata`);
  logger.flush();
  const times = lines.flatMap((line) => / times=(\d+)/.exec(line)?.[1] ?? []).reduce((sum, count) => sum + Number(count), 0);
  const written = lines.filter((line) => line.includes(` ${CLOSED} `)).length;
  expect(times + written).toBe(4 * 3_600);
});

test("ever new client ids: what is written and remembered is bounded, and nothing is lost from the count", async () => {
  const { clock, logger, lines } = makeLogger("text");
  const attempts = 5_000;
  for (let index = 0; index < attempts; index++) {
    logger.warn(CLOSED, `refused ${index}`, { client: `${index}-${"x".repeat(5_000)}`, api: "Metadata" });
    logger.info("broker.woken", `message ${index}`);
  }
  const kinds = rateLimitOf(CLOSED).maxKinds;
  expect(lines.filter((line) => line.includes(CLOSED))).toHaveLength(kinds + 1);
  expect(clock.timerCount).toBe(kinds + 1 + rateLimitOf("broker.woken").maxKinds + 1);
  await clock.advance(HOUR_MS);
  expect(lines.at(-1)).toContain(`event=${CLOSED} times=${attempts - kinds - 1}`);
  expect(clock.timerCount).toBe(0);
});

test("a client that has not named itself is told apart by its host, each minute; other subjects by topic, partition or group", async () => {
  const { clock, logger, lines } = makeLogger("text");
  for (const remote of ["10.0.0.1:1", "10.0.0.1:2", "[::1]:3"]) logger.warn(CLOSED, "no Kafka", { client: null, remote });
  expect(lines).toHaveLength(2);
  await clock.advance(MINUTE_MS);
  expect(lines.splice(2)).toEqual([expect.stringContaining("times=1 host=10.0.0.1")]);
  logger.warn(CLOSED, "no Kafka", { client: null, remote: "10.0.0.1:1" });
  expect(lines.splice(2)).toHaveLength(1);
  for (const partition of [0, 0, 1]) logger.warn("fetch.read-failed", "away", { topic: "a", partition, offset: lines.length });
  expect(lines).toHaveLength(4);
  expect(Object.keys(EVENTS)).toContain(CLOSED);
});
