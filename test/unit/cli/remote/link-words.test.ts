import { expect, test } from "bun:test";
import { withTopic } from "../../../../src/cli/remote/links/link-words.ts";
import type { CopiedPartition } from "../../../../src/link/copy/copied-partition.ts";
import { deletedAtSource, markersLost, recreated } from "../../../../src/link/copy/stops.ts";

test("a link's failure names its topic once", () => {
  const copy = { entry: { link: "west" }, topic: "orders", name: "orders-0" } as CopiedPartition;
  for (const { message } of [deletedAtSource("west", "orders"), recreated(copy)]) expect(withTopic(message, "orders")).toBe(message);
  const { message } = markersLost(copy);
  expect(withTopic(message, "orders")).toBe(`topic orders: ${message}`);
  expect(withTopic(message, undefined)).toBe(message);
});
