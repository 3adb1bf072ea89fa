/** The schemas of a link, on a cluster with tenants. */
import { expect, test } from "bun:test";
import { buildPlainBatch } from "../../../../src/coordinator/plain-batch.ts";
import type { SwitchedGroups } from "../../../../src/link/link-ports.ts";
import { SchemasTask } from "../../../../src/link/schemas/schemas-task.ts";
import { findRegistryRefusal } from "../../../../src/link/schemas/whole-registry.ts";
import type { Link } from "../../../../src/metadata/links/link-maps.ts";
import { LINKED_TOPICS, type LinkedState } from "../../../../src/metadata/topics/copied-topics.ts";
import { fetchApi, newFetchableTopicResponse, newFetchResponse, newPartitionData } from "../../../../src/protocol/messages/fetch.ts";
import { listOffsetsApi, newListOffsetsPartitionResponse, newListOffsetsResponse } from "../../../../src/protocol/messages/list-offsets.ts";
import {
  metadataApi,
  newMetadataResponse,
  newMetadataResponsePartition,
  newMetadataResponseTopic,
} from "../../../../src/protocol/messages/metadata.ts";
import { drive } from "../../controller/cluster-harness.ts";
import { stored } from "../../registry/registry-world.ts";
import { addTenant } from "../../support/add-tenant.ts";
import { GuardedApi, SECURED } from "../../support/registry-guards.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { SourceRig } from "./fake-source.ts";

const CHOICE = { name: "old", from: "old:9092", sourceClusterId: "source", topics: [], excludes: [], tenant: "shop" };
const LINK: Link = { ...CHOICE, forwards: false, acls: "none", createdAtMs: 1, hasCopiedRights: true, hasSwitched: false };
const NO_GROUPS = { afterSwitch: async () => {}, beforeDeletion: async () => {} } as unknown as SwitchedGroups;

/** Its `_schemas` has one batch for each record. */
function serveSchemas(rig: SourceRig) {
  const [broker, batches] = [rig.at("old"), [] as Uint8Array[]];
  const topics = [newMetadataResponseTopic({ name: "_schemas", partitions: [newMetadataResponsePartition({ leaderId: 1 })] })];
  const brokers = [{ nodeId: 1, host: "old", port: 9092, rack: null }];
  broker.serve(metadataApi, 9, () => newMetadataResponse({ clusterId: "source", brokers, topics }));
  broker.serve(listOffsetsApi, 5, (request) => {
    const offset = request.topics[0]!.partitions[0]!.timestamp === -1n ? BigInt(batches.length) : 0n;
    return newListOffsetsResponse({ topics: [{ name: "_schemas", partitions: [newListOffsetsPartitionResponse({ offset })] }] });
  });
  broker.serve(fetchApi, 12, (request) => {
    const partitions = [newPartitionData({ records: batches[Number(request.topics[0]!.partitions[0]!.fetchOffset)]! })];
    return newFetchResponse({ responses: [newFetchableTopicResponse({ topic: "_schemas", partitions })] });
  });
  return ([key, value]: readonly [object, object]): void => {
    const { bytes: batch } = buildPlainBatch(
      [{ key: Buffer.from(JSON.stringify(key)), value: Buffer.from(JSON.stringify(value)) }],
      1,
      tableCrc32c,
    );
    new DataView(batch.buffer, batch.byteOffset).setBigInt64(0, BigInt(batches.length));
    batches.push(batch);
  };
}

async function start() {
  const api = new GuardedApi(SECURED);
  for (const name of ["shop", "pay"]) await addTenant(api.metadata, name);
  const rig = new SourceRig(api.clock);
  const [write, source, { signal }] = [serveSchemas(rig), rig.sources.open(LINK), new AbortController()];
  const { topicId } = api.metadata.addTopic("shop._schemas");
  const setState = (state: LinkedState) => {
    const entry = { link: "old", state, revision: 0, changedAtMs: 0, sourceTopicId: null, firstTerm: 0 };
    return api.metadata.alterConfigs(LINKED_TOPICS.planChanges(api.metadata.image, [[topicId, entry]]));
  };
  const task = new SchemasTask(api.services);
  const poll = () => drive(api.clock, task.poll(LINK, source, signal));
  const ask = (tenant: string, line: string, body?: object) => api.ask(line, body, { principal: `User:${tenant}.boss`, host: "127.0.0.1" });
  const register = async (tenant: string, subject: string) =>
    (await ask(tenant, `POST /subjects/${subject}/versions`, { schema: '"bytes"' })).json;
  expect((await register("pay", "a")).id).toBe(1);
  write(stored("orders-value", 4, 1, '"int"'));
  write([{ keytype: "CONFIG", subject: null, magic: 0 }, { compatibilityLevel: "NONE" }]);
  await setState("copying");
  return { api, source, write, setState, commands: task.extend(NO_GROUPS), poll, ask, register };
}

test("a link with a tenant imports into its context, which assigns no id until the promotion", async () => {
  const { api, source, write, setState, commands, poll, ask, register } = await start();
  expect(await poll()).toEqual({ problems: [], warnings: [] });
  expect((await ask("shop", "GET /schemas/ids/1")).json).toMatchObject({ subject: "orders-value", version: 4, schema: '"int"' });
  expect([(await ask("shop", "GET /config")).json, (await ask("pay", "GET /config")).json]).toEqual([
    { compatibilityLevel: "NONE" },
    { compatibilityLevel: "BACKWARD" },
  ]);
  expect([(await register("shop", "new")).error_code, (await register("pay", "b")).id]).toEqual([42205, 1]);
  write(stored("orders-value", 5, 2, '"long"'));
  await setState("promoted");
  await drive(api.clock, commands.afterSwitch(LINK, source, ["shop._schemas"]));
  expect([(await ask("shop", "GET /schemas/ids/2")).json.schema, (await register("shop", "new")).id]).toEqual(['"long"', 3]);
  await ask("shop", "PUT /config", { compatibility: "FULL" });
  await poll();
  expect((await ask("shop", "GET /config")).json).toEqual({ compatibilityLevel: "FULL" });
});

test("a member's request for an id waits for the import", async () => {
  const { api, poll } = await start();
  const request = { method: "GET", target: "/schemas/ids/1", body: new Uint8Array() };
  const asked = api.services.registry.ask(request, { principal: "User:shop.boss", host: "127.0.0.1" });
  await poll();
  expect((await drive(api.clock, asked)).status).toBe(200);
});

test("a poll after a failover skips ids, and ends the import", async () => {
  const { setState, poll, register } = await start();
  await poll();
  await setState("failed-over");
  await poll();
  expect((await register("shop", "new")).id).toBe(10_002);
});

test("a conflict is a problem of the link, and the link's deletion ends the import", async () => {
  const { api, write, commands, poll, register } = await start();
  await poll();
  write(stored("other", 1, 1, '"long"'));
  write(stored("orders-value", 4, 9, '"float"'));
  expect((await poll()).problems).toMatchObject([{ code: "link-schemas-conflict" }]);
  await drive(api.clock, commands.beforeDeletion(LINK, ["shop._schemas"]));
  expect((await register("shop", "new")).id).toBe(2);
});

test("_schemas does not become the registry of tenants that the source lacks", async () => {
  const { api, source } = await start();
  expect((await drive(api.clock, findRegistryRefusal(source, api.metadata.image)))?.code).toBe("link-registry-shared");
  expect(await findRegistryRefusal(source, new GuardedApi().metadata.image)).toBeUndefined();
});
