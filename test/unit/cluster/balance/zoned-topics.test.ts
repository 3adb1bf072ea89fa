import { expect, test } from "bun:test";
import { ZonedTopics } from "../../../../src/cluster/balance/zoned-topics.ts";
import { makeImage } from "../../support/make-image.ts";

test("the topics with a home zone follow single changes and a reloaded image", () => {
  const imageWith = (name: string) =>
    makeImage({ brokers: [{ nodeId: 1 }], topics: { a: [1], b: [1] }, topicConfigs: { [name]: { "weir.zone": "z" } } });
  const listeners: ((topicIds: ReadonlySet<string>) => void)[] = [];
  const metadata = { image: imageWith("a"), onChange: listeners.push.bind(listeners) };
  const zoned = new ZonedTopics(metadata);
  const change = (name: string, ...topicIds: string[]) => {
    metadata.image = imageWith(name);
    for (const listener of listeners) listener(new Set(topicIds));
    return zoned.list().map((topic) => topic.name);
  };
  expect(change("a")).toEqual(["a"]);
  expect(change("b", "a", "b", "deleted")).toEqual(["b"]);
  expect(change("a", "*")).toEqual(["a"]);
});
