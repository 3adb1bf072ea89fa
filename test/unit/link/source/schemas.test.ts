/** The registry while `_schemas` is a copy, and after its switch. */

import { expect, test } from "bun:test";
import { randomUuid } from "../../../../src/base/random.ts";
import { SCHEMAS_TOPIC } from "../../../../src/config/topics/topic-names.ts";
import { ControllerLinkEditor } from "../../../../src/controller/links/controller-link-editor.ts";
import type { LinkEdit } from "../../../../src/metadata/links/link-edits.ts";
import { isRegistryTopic } from "../../../../src/metadata/registry-notes.ts";
import { LINKED_TOPICS } from "../../../../src/metadata/topics/copied-topics.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { SchemaIds } from "../../../../src/registry/cluster/schema-ids.ts";
import { DEADLINE_MS, drive, startBroker } from "../../controller/cluster-harness.ts";
import { RegistryWorld } from "../../registry/registry-world.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

test.each([
  ["promoted", 8],
  ["failed-over", 10_008],
] as const)("the slot in which _schemas is %s adopts it, and the id after 7 is %d", async (state, nextId) => {
  const clock = new ManualClock();
  const metadata = await drive(clock, startBroker({ store: new MemoryStore(clock), clock }));
  const edit = async (change: LinkEdit) =>
    expect(await drive(clock, new ControllerLinkEditor(metadata).editLinks(change, DEADLINE_MS))).toBeUndefined();
  const link = { name: "old", from: null, sourceClusterId: "c", topics: [], excludes: [], forwards: false, acls: "none" as const };
  await edit({ op: "create", link: { ...link, createdAtMs: 1, hasCopiedRights: true, hasSwitched: false }, producerIdFloor: 2 ** 44 });
  const topicId = randomUuid(new SeededRandom(1));
  const topic = { name: SCHEMAS_TOPIC, partitionCount: 1, replicationFactor: 1, configs: new Map() };
  await edit({ op: "add-topic", topicId, topic, link: "old", sourceTopicId: null, firstTerm: 2 ** 20, nowMs: 2 });
  const isAdopted = () => isRegistryTopic(metadata.image.getTopic(SCHEMAS_TOPIC)!);
  await edit({ op: "change-topics", nowMs: 3, edits: [{ topicId, revision: 0, set: { state: "promoting" } }] });
  expect(isAdopted()).toBe(false);
  await edit({ op: "change-topics", nowMs: 3, edits: [{ topicId, revision: 1, set: { state } }] });
  expect(isAdopted()).toBe(true);
  const assign = () => drive(clock, new SchemaIds(metadata).assign(7));
  expect([await assign(), await assign()]).toEqual([nextId, nextId + 1]);
});

test("a request for an unknown id waits for the copy of _schemas", async () => {
  const world = new RegistryWorld();
  const write = (id: number) => {
    const version = { subject: "s", version: id };
    return world.writeForeign([
      { keytype: "SCHEMA", magic: 1, ...version },
      { ...version, id, schema: `"${id === 1 ? "int" : "long"}"` },
    ]);
  };
  const setState = (state?: "copying" | "stopped") => {
    const entry = state && { link: "old", state, revision: 0, changedAtMs: 0, sourceTopicId: null, firstTerm: 0 };
    return world.metadata.alterConfigs(LINKED_TOPICS.planChanges(world.metadata.image, [[world.topicId, entry]]));
  };
  await write(1);
  world.owner.catchUpCopy = async () => false;
  expect(await world.errorOf("GET /schemas/ids/2")).toBe(40403);
  await setState("stopped");
  expect(await world.errorOf("GET /schemas/ids/2")).toBe(40403);
  await setState("copying");
  expect([await world.errorOf("GET /schemas/ids/1"), await world.errorOf("GET /schemas/ids/2")]).toEqual([undefined, 50002]);
  world.owner.catchUpCopy = async () => {
    // Only an ordinary topic takes the test's record.
    await setState();
    await write(2);
    await setState("copying");
    return true;
  };
  expect((await world.get("GET /schemas/ids/2")).schema).toBe('"long"');
});
