/** Brokers that check their clients differently are told of, and agree again. */
import { expect, test } from "bun:test";
import { AccessWatch, readAuthorizerMode } from "../../../src/cluster/access-watch.ts";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";

test("a difference is logged once, and its end", async () => {
  const [clock, logger] = [new ManualClock(), new RecordingLogger()];
  let modes: [number, string][] = [
    [1, "acls"],
    [3, "open"],
    [2, "open"],
  ];
  const onBug = (error: unknown): never => {
    throw error;
  };
  const watch = new AccessWatch({ clock, logger, metrics: NO_METRICS, onBug, askAuthorizerModes: async () => new Map(modes) });
  watch.start();
  await clock.advance(0);
  expect(watch.difference).toBe("broker 1 obeys ACLs; broker 2 has no authorizer, broker 3 has no authorizer");
  await clock.advance(10_000);
  modes = [
    [1, "acls"],
    [2, "acls"],
  ];
  await clock.advance(10_000);
  expect(watch.difference).toBeUndefined();
  expect(logger.names()).toEqual(["authorizer.differs", "authorizer.agrees"]);
  watch.close();
});

test.each([
  [{}, "open"],
  [{ "authorizer.class.name": STANDARD_AUTHORIZER }, "acls"],
  [{ "authorizer.class.name": STANDARD_AUTHORIZER, "allow.everyone.if.no.acl.found": "true" }, "acls-or-everybody"],
  [{ "authorizer.class.name": STANDARD_AUTHORIZER, "authorizer.log.only": "true" }, "log-only"],
] as const)("%j is the mode %s", (settings: Readonly<Record<string, string>>, mode) => {
  expect(readAuthorizerMode({ get: (name) => settings[name] ?? "", getBoolean: (name) => settings[name] === "true" })).toBe(mode);
});
