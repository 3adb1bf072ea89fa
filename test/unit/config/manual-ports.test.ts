/** Each further broker of a machine takes the next port, so the manual's listeners must leave room between their ports. */
import { expect, test } from "bun:test";
import { MOST_BROKERS } from "../../../src/config/limits.ts";
import { shareAmongBrokers } from "../../../src/config/several-brokers.ts";
import { readSection } from "../../support/manual.ts";
import { load } from "./config-rig.ts";

test("the second listener of security.md fits beside the ports of production.md, with any number of brokers", () => {
  const [, listeners = ""] = /`(listeners=[^`]+,[^`]+)`/.exec(readSection("security.md", "### Introduce ACLs on a running cluster")) ?? [];
  const lines = [
    ...(readSection("production.md", "## 4. Start the brokers").match(/^(?:object\.store|zone\.subnets)=.*$/gm) ?? []),
    listeners,
    // Without TLS, the listener needs no certificate.
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:PLAINTEXT",
    `brokers=${MOST_BROKERS}`,
  ];
  const { config } = load({ lines, inMemory: false });
  expect([config.listeners.length, config.peerListener.port]).toEqual([2, 9192]);
  expect(shareAmongBrokers(config, { cores: 2, memoryLimitBytes: 1024 ** 3 })).toHaveLength(MOST_BROKERS);
});
