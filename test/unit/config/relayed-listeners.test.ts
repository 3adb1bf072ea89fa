import { expect, test } from "bun:test";
import { listRelayedListeners } from "../../../src/config/zones/relay-settings.ts";
import { load, refusalOf } from "./config-rig.ts";

const LISTENERS = [
  "listeners=INSIDE://:9092,OUTSIDE://:9094",
  "listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:SASL_PLAINTEXT",
  "sasl.enabled.mechanisms=SCRAM-SHA-512",
];

test.each([
  ["", ["OUTSIDE"]],
  ["inside", ["INSIDE"]],
  ["INSIDE, OUTSIDE", ["INSIDE", "OUTSIDE"]],
])("with zone.relay.listeners=%s, %j get relay ports", (value, names) => {
  expect(listRelayedListeners(load({ lines: [...LISTENERS, `zone.relay.listeners=${value}`] }).config)).toEqual(names);
});

test("a name that no listener has stops the start", () => {
  expect(refusalOf({ lines: [...LISTENERS, "zone.relay.listeners=INTERNAL"] })).toContain("which are INSIDE, OUTSIDE");
});
