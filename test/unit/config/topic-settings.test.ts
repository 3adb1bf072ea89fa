/** The declarations of topic settings, and the getters that read them. `typed-names.test-d.ts` checks their types. */
import { expect, test } from "bun:test";
import {
  findDescribedValue,
  findTopicConfigError,
  getTopicValue,
  TOPIC_SETTINGS,
  type TopicSettingName,
} from "../../../src/config/topic-settings.ts";
import { fakeConfig } from "../support/fake-config.ts";

test("no topic setting is declared twice", () => {
  expect(TOPIC_SETTINGS.map(({ name }) => name)).toEqual([...new Set(TOPIC_SETTINGS.map(({ name }) => name))]);
});

test.each<[TopicSettingName, string, unknown]>([
  ["confluent.value.schema.validation", "TRUE", true],
  ["confluent.value.schema.validation", " true ", true],
  ["weir.balance", " False", false],
  ["retention.ms", " +5000 ", 5000],
  ["min.cleanable.dirty.ratio", "0.25d", 0.25],
  ["weir.schema.check", " warn ", "warn"],
  ["weir.table", "UPSERT", "upsert"],
  ["confluent.key.subject.name.strategy", "io.confluent.kafka.serializers.subject.RecordNameStrategy", "RecordNameStrategy"],
  ["cleanup.policy", " compact , delete", ["compact", "delete"]],
  ["cleanup.policy", "", []],
])("%s=%p is accepted, and brokers and clients read it as %p", (name, value, expected) => {
  const configs = new Map([[name, value]]);
  expect(findTopicConfigError(fakeConfig(), configs)).toBeUndefined();
  expect<unknown>(getTopicValue(configs, name, fakeConfig())).toEqual(expected);
  expect<unknown>(findDescribedValue([{ name, value }], name)).toEqual(expected);
});

test("a stored word that this release does not know counts as the default, and an unreadable retention does not", () => {
  expect(getTopicValue(new Map([["weir.table", "merge"]]), "weir.table")).toBe("off");
  expect(getTopicValue(new Map([["retention.ms", "forever"]]), "retention.ms", fakeConfig())).toBeNaN();
});
