import { expect, test } from "bun:test";
import type { TopicSource } from "../../../../src/backup/restore/topic-reader.ts";
import { describeSource, getSourcePoint } from "../../../../src/cli/offline/restore-source.ts";

test("the stored source of an unfinished restore keeps its form, and names its point", () => {
  const source = describeSource({ backup: { clusterId: "c1" }, point: { number: 12, timeMs: 0 }, topic: { name: "point" } } as TopicSource);
  expect(source).toBe("topic point in point 12 of cluster c1 as of 1970-01-01T00:00:00.000Z");
  expect([source, undefined].map(getSourcePoint)).toEqual([12, 0]);
});
