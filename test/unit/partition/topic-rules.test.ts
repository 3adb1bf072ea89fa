/** What partitions read of a topic's configurations, and when they read it again. */
import { expect, test } from "bun:test";
import { findBrokerConfigError } from "../../../src/config/checks/setting-errors.ts";
import { LiveConfig } from "../../../src/config/live-config.ts";
import { readSchemaChoice, readTopicTable } from "../../../src/config/tables/topic-table.ts";
import { findTopicConfigError, TOPIC_SETTINGS } from "../../../src/config/topic-settings.ts";
import { SCHEMAS_TOPIC } from "../../../src/config/topics/topic-names.ts";
import { getHomeZone } from "../../../src/metadata/balance/home-zone.ts";
import { isTopicPinned } from "../../../src/metadata/balance/pins.ts";
import type { TopicView } from "../../../src/metadata/cluster-metadata.ts";
import { isRegistryTopic } from "../../../src/metadata/registry-notes.ts";
import { findRestoreMark } from "../../../src/metadata/topics/restoring-topics.ts";
import { TopicRulesCache } from "../../../src/partition/topic-rules.ts";
import { takesLetters } from "../../../src/share/dead-letters/letter-targets.ts";
import { fakeConfig } from "../support/fake-config.ts";

const NONE: ReadonlyMap<string, string> = new Map();

function topic(configs: ReadonlyMap<string, string>): TopicView {
  return {
    name: "t",
    tenantName: undefined,
    topicId: "AAAAAAAAAAAAAAAAAAAADg",
    partitionCount: 1,
    replicationFactor: 1,
    configs,
    isInternal: false,
  };
}

/** Notes which names are asked for. */
class WatchedMap extends Map<string, string> {
  readonly asked = new Set<string>();

  override get(name: string): string | undefined {
    this.asked.add(name);
    return super.get(name);
  }
}

test("the configurations that are said to act are those that partitions, the balancer, dead letters, tables, restores and the registry read", () => {
  const asked = new Set<string>();
  for (const codec of ["producer", "gzip", "lz4", "zstd"]) {
    const configs = new WatchedMap([
      ["compression.type", codec],
      ["weir.table", "append"],
      ["weir.table.key.schema", "k"],
      ["weir.table.value.schema", "v"],
    ]);
    new TopicRulesCache(fakeConfig()).get(topic(configs));
    isTopicPinned({ configs });
    getHomeZone({ configs });
    takesLetters(topic(configs));
    readTopicTable(topic(configs));
    readSchemaChoice(configs, "key");
    readSchemaChoice(configs, "value");
    isRegistryTopic({ name: SCHEMAS_TOPIC, configs });
    findRestoreMark({ configs });
    for (const name of configs.asked) asked.add(name);
  }
  const acting = TOPIC_SETTINGS.filter(({ meaning }) => meaning.acts);
  expect([...asked].sort()).toEqual(acting.map(({ name }) => name).sort());
});

test.each(["0.25", " 0.25 ", "0.25d", ".25F", "25e-2"])(
  "a dirty ratio of %p is a quarter, for a topic and as a broker's default",
  (text) => {
    const config = new LiveConfig(fakeConfig());
    const rules = new TopicRulesCache(config);
    const own = new Map([["min.cleanable.dirty.ratio", text]]);
    expect(findTopicConfigError(config, own)).toBeUndefined();
    expect(rules.get(topic(own)).compaction.minDirtyRatio).toBe(0.25);
    config.follow(new Map([["log.cleaner.min.cleanable.ratio", text]]), NONE);
    expect(rules.get(topic(NONE)).compaction.minDirtyRatio).toBe(0.25);
  },
);

test("a broker's default that was accepted with blanks around it is enforced", () => {
  const config = new LiveConfig(fakeConfig());
  const defaults = new Map([
    ["log.message.timestamp.type", "LogAppendTime "],
    ["compression.type", " zstd"],
  ]);
  expect(findBrokerConfigError(config, defaults, false)).toBeUndefined();
  config.follow(defaults, NONE);
  expect(new TopicRulesCache(config).get(topic(NONE))).toMatchObject({ isLogAppendTime: true, targetCodec: 4, compressionLevel: 3 });
});

test("what clients set for brokers is read at once, and a topic's own value is stronger", () => {
  const config = new LiveConfig(fakeConfig());
  const rules = new TopicRulesCache(config);
  const [plain, own] = [topic(NONE), topic(new Map([["max.message.bytes", "77"]]))];
  expect(rules.get(plain).maxMessageBytes).toBe(1048588);
  config.follow(new Map([["message.max.bytes", "100"]]), NONE);
  expect([rules.get(plain).maxMessageBytes, rules.get(own).maxMessageBytes]).toEqual([100, 77]);
  config.follow(new Map([["message.max.bytes", "100"]]), new Map([["message.max.bytes", "200"]]));
  expect([rules.get(plain).maxMessageBytes, rules.get(own).maxMessageBytes]).toEqual([200, 77]);
  config.follow(NONE, NONE);
  expect(rules.get(plain).maxMessageBytes).toBe(1048588);
});
