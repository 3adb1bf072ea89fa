import { expect, test } from "bun:test";
import { parseFirstTopics } from "../../../../src/config/topics/first-topics.ts";
import { load, warningsOf } from "../config-rig.ts";

function read(text: string, separator?: string) {
  const environment = { KAFKA_CREATE_TOPICS: text, ...(separator !== undefined && { KAFKA_CREATE_TOPICS_SEPARATOR: separator }) };
  const { config } = load({ environment });
  const { topics, mistakes } = parseFirstTopics(config.get("create.topics"), config.get("create.topics.separator"));
  const shown = topics.map(({ name, partitionCount, replicationFactor, configs }) =>
    [name, partitionCount, replicationFactor, ...configs.map((each) => `${each.name}=${each.value}`)].join(" "),
  );
  return { topics: shown, mistakes };
}

test.each([
  ["a:6:1,b:1:3:compact", undefined],
  [" a:6:1 , b:1:3:compact, ", undefined],
  ["a:6:1,\nb:1:3:compact\n", undefined],
  ["a:6:1;b:1:3:compact", ";"],
  ["a:6:1 b:1:3:compact", " "],
  ["a:6:1\nb:1:3:compact", "\n"],
  ["a:6:1\r\nb:1:3:compact", "$'\\n'"],
  ["a:6:1,b:1:3:compact,a:6:1", undefined],
])("%j with the separator %j has two topics", (text, separator) => {
  expect(read(text, separator)).toEqual({ topics: ["a 6 1", "b 1 3 cleanup.policy=compact"], mistakes: [] });
});

test("the letter of a shell's line break does not split a name", () => {
  expect(read("events:1:1", "$'\\n'").topics).toEqual(["events 1 1"]);
});

test("counts may be left out, a policy may have a comma, and settings may follow it", () => {
  expect(read("a,b:2,c:1:1:compact,delete,delete:1:1,d:1:1:delete --config=retention.ms=5").topics).toEqual([
    "a -1 -1",
    "b 2 -1",
    "c 1 1 cleanup.policy=compact,delete",
    "delete 1 1",
    "d 1 1 cleanup.policy=delete retention.ms=5",
  ]);
});

test("a wrong entry is named, and the others stay", () => {
  const { topics, mistakes } = read("a:six:1,b:1:1,b:2:1,c:1:1 d:1:1");
  expect(topics).toEqual(["b 1 1"]);
  expect(mistakes).toEqual([
    expect.stringContaining('"a:six:1" is not NAME:PARTITIONS:REPLICAS'),
    "topic b is listed twice, with different values",
    expect.stringContaining('"c:1:1 d:1:1" is not'),
  ]);
});

test("an application's KAFKA_CREATE_TOPICS=true creates no topic, and still warns", () => {
  expect(read("true")).toEqual({ topics: [], mistakes: [] });
  expect(warningsOf({ environment: { KAFKA_CREATE_TOPICS: "true" } })).toContain("are ignored: KAFKA_CREATE_TOPICS");
});
