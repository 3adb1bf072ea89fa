import { expect, test } from "bun:test";
import { mayHaveGroup } from "../../../../src/link/groups/group-topics.ts";
import type { Link } from "../../../../src/metadata/links/link-maps.ts";
import { listTopicPrefixes } from "../../../../src/metadata/links/link-scope.ts";
import { TENANTS } from "../../../../src/metadata/maps/tenants.ts";
import { LINKED_TOPICS } from "../../../../src/metadata/topics/copied-topics.ts";
import { ApiHarness } from "../../support/api-harness.ts";

/** As a controller of release 0.2.0 stores it, without `tenants`. */
const LINK: Link = {
  ...{ name: "old", from: "source:1", sourceClusterId: "s", topics: [], excludes: [], forwards: false, acls: "none" },
  ...{ createdAtMs: 0, hasCopiedRights: true, hasSwitched: false },
};

test("a link has the groups of a tenant whose topic it copies, also before its controller has noted that tenant", async () => {
  const { metadata } = new ApiHarness();
  for (const name of ["shop", "pay"])
    await metadata.alterConfigs(TENANTS.planChanges(metadata.image, [[name, { name, admins: [], limits: {}, isClosed: false }]]));
  const listGroups = () => ["plain", "shop.app", "pay.app"].filter((groupId) => mayHaveGroup(metadata.image, LINK, groupId));
  expect(listGroups()).toEqual(["plain"]);

  const { topicId } = metadata.addTopic("shop.orders");
  const copy = { link: "old", revision: 0, changedAtMs: 0, sourceTopicId: null, firstTerm: 0, state: "copying" } as const;
  await metadata.alterConfigs(LINKED_TOPICS.planChanges(metadata.image, [[topicId, copy]]));
  expect(listGroups()).toEqual(["plain", "shop.app"]);
  expect([...listTopicPrefixes(metadata.image, "other")]).toEqual([]);
});

test("a link without topics, such as one that was only planned, leaves no set of its own in the cache", () => {
  const { image } = new ApiHarness().metadata;
  expect(listTopicPrefixes(image, "first")).toBe(listTopicPrefixes(image, "second"));
});
