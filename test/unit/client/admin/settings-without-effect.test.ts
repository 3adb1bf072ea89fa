import { expect, test } from "bun:test";
import { findSettingsWithoutEffect } from "../../../../src/client/admin/settings-without-effect.ts";
import type { KafkaClient } from "../../../../src/client/kafka-client.ts";
import { FORMAT_CALL } from "../../../../src/protocol/broker-report.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const FORMAT = { name: "weir.format", level: 17, minVersion: 1, maxVersion: 17 };

function connectTo(server: "weir" | "kafka"): KafkaClient {
  const response = { errorCode: 0, unknownTaggedFields: server === "weir" ? FORMAT_CALL.answer.write(FORMAT) : [] };
  return { any: async () => ({ request: async () => response, clock: new ManualClock() }) } as unknown as KafkaClient;
}

const TOPIC_CHANGES = [
  ["min.insync.replicas", "2"],
  ["segment.bytes", "1048576"],
  ["flush.ms", null],
] as const;

test("a setting that Weir ignores is named with what serves its purpose, unless it is removed", async () => {
  const ofTopic = await findSettingsWithoutEffect(connectTo("weir"), "topic", TOPIC_CHANGES);
  expect(ofTopic).toEqual([expect.stringMatching(/^min\.insync\.replicas has no effect in Weir\. .*`wal`/)]);
  const changes = [
    ["cordoned.log.dirs", "*"],
    ["log.roll.ms", "1000"],
  ] as const;
  const ofBroker = await findSettingsWithoutEffect(connectTo("weir"), "broker", changes);
  expect(ofBroker).toEqual([expect.stringMatching(/^cordoned\.log\.dirs has no effect in Weir\. .*--keep-empty/)]);
});

test("Apache Kafka acts on these settings, so there is no warning", async () => {
  expect(await findSettingsWithoutEffect(connectTo("kafka"), "topic", TOPIC_CHANGES)).toEqual([]);
});
