import { expect, test } from "bun:test";
import { BanFilter } from "../../../../src/server/bans/ban-filter.ts";
import { PrometheusMetrics } from "../../../../src/telemetry/prometheus-metrics.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";

/** With a listener that has ignored three attempts whenever it is asked, or cannot ignore anybody. */
function make({ isAble = true } = {}) {
  const clock = new ManualClock();
  const logger = new RecordingLogger();
  const metrics = new PrometheusMetrics();
  const changes: (readonly string[])[] = [];
  const bans = new BanFilter({ clock, logger, metrics });
  const ignore = (hosts: readonly string[]): number | undefined => {
    changes.push(hosts);
    return isAble ? 3 : undefined;
  };
  bans.addListener({ port: 1, close: () => {}, ignore });
  return { clock, logger, metrics, changes, bans };
}

test("an address is ignored until its ban ends, and others are not affected", async () => {
  const { clock, changes, bans } = make();
  bans.ban("a", 1000);
  await clock.advance(500);
  bans.ban("b", 600);
  expect(changes).toEqual([["a"], ["a", "b"]]);
  await clock.advance(100);
  expect(changes.slice(2)).toEqual([["a"]]);
  await clock.advance(399);
  expect(changes.length).toBe(3);
  await clock.advance(1);
  expect(changes.slice(3)).toEqual([[]]);
  expect(clock.timerCount).toBe(0);
});

test("a ban that becomes longer changes nothing until its new end", async () => {
  const { clock, changes, bans } = make();
  bans.ban("a", 1000);
  bans.ban("a", 1500);
  await clock.advance(1499);
  expect(changes).toEqual([["a"]]);
  await clock.advance(1);
  expect(changes).toEqual([["a"], []]);
});

test("a thousand addresses at once make few changes, and most of them are not ignored", async () => {
  const { clock, changes, bans } = make();
  for (let number = 0; number < 1000; number++) bans.ban(`host ${number}`, 1000 + number);
  expect([changes.length, changes.at(-1)?.length]).toEqual([32, 32]);
  await clock.advance(1100);
  expect([changes.length, changes.at(-1)?.length]).toEqual([34, 0]);
});

test("nothing happens after the end", async () => {
  const { clock, changes, bans } = make();
  bans.ban("a", 1000);
  bans.close();
  await clock.advance(2000);
  expect(changes).toEqual([["a"]]);
});

test("what is ignored is counted", async () => {
  const { clock, metrics, bans, logger } = make();
  bans.ban("a", 1000);
  await clock.advance(1000);
  expect(await metrics.render()).toContain("weir_connections_ignored_total 6\n");
  expect(logger.events).toEqual([]);
});

test("one log line tells that the kernel cannot do it", () => {
  const { bans, logger } = make({ isAble: false });
  for (const host of ["a", "b"]) bans.ban(host, 1000);
  expect(logger.names()).toEqual(["connection.bans-unfiltered"]);
});
