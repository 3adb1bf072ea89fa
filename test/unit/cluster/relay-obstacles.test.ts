import { expect, test } from "bun:test";
import { logRelayObstacles } from "../../../src/cluster/relay-obstacles.ts";
import { LiveConfig } from "../../../src/config/live-config.ts";
import { NEWEST_FORMAT, SERVED_FORMAT } from "../../../src/metadata/cluster-format.ts";
import { load } from "../config/config-rig.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

const [RACK, PORTS] = ["broker.rack=a", "zone.relay.ports=19100-19199"];
const withLogin = (otherHost: string) => [
  `listeners=SASL_PLAINTEXT://:9092,PLAINTEXT://${otherHost}:9093`,
  "sasl.enabled.mechanisms=SCRAM-SHA-512",
];

test.each<[{ lines: string[]; isShared?: boolean; formatLevel?: number }, string[]]>([
  [{ lines: [RACK, PORTS] }, []],
  [{ lines: [PORTS] }, ["rack"]],
  [{ lines: [RACK, PORTS], isShared: false }, ["alone"]],
  [{ lines: [RACK] }, ["ports"]],
  [{ lines: [RACK], formatLevel: SERVED_FORMAT }, ["ports", "format"]],
  [{ lines: [RACK, PORTS, ...withLogin("")] }, ["login"]],
  [{ lines: [RACK, PORTS, ...withLogin(""), "zone.relay.listeners=SASL_PLAINTEXT"] }, []],
  [{ lines: [RACK, PORTS, ...withLogin("127.0.0.1")] }, []],
])("%j logs %j once when zone.relay is set at run time", ({ lines, isShared = true, formatLevel = NEWEST_FORMAT }, causes) => {
  const logger = new RecordingLogger();
  const listeners: (() => void)[] = [];
  const config = new LiveConfig(load({ lines: [...lines, "zone.relay=none"] }).config);
  const metadata = { image: { formatLevel }, onChange: (listener: () => void) => listeners.push(listener) };
  logRelayObstacles({ config, metadata, isShared, logger });
  expect(logger.events).toEqual([]);
  config.follow(new Map([["zone.relay", "reads"]]), new Map());
  for (const listener of [...listeners, ...listeners]) listener();
  expect(logger.events.map(({ fields }) => fields?.cause)).toEqual(causes);
});
