import { expect, test } from "bun:test";
import { LINKS, type Link } from "../../../../src/metadata/links/link-maps.ts";
import { LINKED_TOPICS, type LinkedTopic } from "../../../../src/metadata/topics/copied-topics.ts";
import { answerError, type RegistryAnswer } from "../../../../src/protocol/registry-request.ts";
import { prefixSchemaId, type SchemaId } from "../../../../src/schema/wire-format.ts";
import { TableSchemas } from "../../../../src/table/jobs/table-schemas.ts";
import type { FoundSchema } from "../../../../src/table/rows/row-builder.ts";
import { record } from "../../registry/registry-world.ts";
import { interceptRecords } from "./intercept.ts";
import { askRegistry, JobRig, register } from "./job-rig.ts";

const BY_RECORD = { "confluent.value.subject.name.strategy": "RecordNameStrategy" };

/** Each call is a new job. */
function openSchemas({ api }: JobRig): (id?: SchemaId, part?: "key" | "value") => Promise<FoundSchema> {
  const schemas = new TableSchemas(api.services);
  return async (id, part = "value") => {
    await schemas.catchUp();
    const found = await schemas.open(api.metadata.image.getTopic("t")!)({ part, id, isAlone: false });
    return found.length === 0 ? undefined : JSON.parse(Buffer.from(found).toString());
  };
}

test("an id or GUID of the topic's subject gives its source with references, also after a soft deletion", async () => {
  const rig = new JobRig();
  await register(rig, "other", record("a:int"));
  const references = [{ name: "R", subject: "other", version: 1 }];
  const id = await register(rig, "t-key", '["null","R"]', { references });
  const { guid } = await askRegistry(rig, "GET", "/subjects/t-key/versions/1");
  await askRegistry(rig, "DELETE", "/subjects/t-key");
  const expected = { source: { type: "AVRO", text: '["null","R"]', references: [{ name: "R", text: record("a:int") }] } };
  expect(await openSchemas(rig)(id, "key")).toMatchObject(expected);
  expect(await openSchemas(rig)(guid, "key")).toMatchObject(expected);
  expect(await openSchemas(rig)(id, "value")).toHaveProperty("refusal");
});

test("a foreign id is refused like an unknown one, and the refusal names the setting for RecordNameStrategy", async () => {
  for (const configs of [{}, BY_RECORD]) {
    const rig = new JobRig("append", { configs });
    const find = openSchemas(rig);
    const ids = [];
    for (const [index, subject] of ["t-R", "R", "u-value", "t-eu-value", ":.other:t-value"].entries()) {
      ids.push(await register(rig, subject, record(`f${index}:int`)));
    }
    const found = await Promise.all(ids.map((id) => find(id)));
    expect(found.map((each) => "source" in each!)).toEqual([true, configs === BY_RECORD, false, false, false]);
    expect(JSON.stringify(found[2]).replace(`${ids[2]}`, "77")).toBe(JSON.stringify(await find(77)));
    const remedy = /set confluent\.value\.subject\.name\.strategy=RecordNameStrategy.*weir table drop/;
    expect(remedy.test(JSON.stringify(found[2]))).toBe(configs !== BY_RECORD);
  }
});

test("without an id, only a latest version that is a JSON Schema counts, and it is never cached", async () => {
  const rig = new JobRig();
  const find = openSchemas(rig);
  await register(rig, "t-value", record("a:int"));
  expect(await find()).toBeUndefined();
  for (const type of ["object", "array"]) {
    await register(rig, "t-value", `{"type":"${type}"}`, { schemaType: "JSON" });
    expect(await find()).toMatchObject({ source: { type: "JSON", text: `{"type":"${type}"}` } });
  }
  expect(await find(undefined, "key")).toBeUndefined();
});

test("a source is cached until a purge, and a refusal is not", async () => {
  const rig = new JobRig();
  const find = openSchemas(rig);
  await register(rig, "other", '"int"');
  expect(await find(2)).toHaveProperty("refusal");
  expect(await find(await register(rig, "t-value", '"long"'))).toHaveProperty("source");
  const { registry } = rig.api.services;
  const { ask } = registry;
  registry.ask = () => Promise.reject(new Error("it is cached"));
  expect(await find(2)).toHaveProperty("source");
  registry.ask = ask;
  for (const query of ["", "?permanent=true"]) await askRegistry(rig, "DELETE", `/subjects/t-value${query}`);
  expect(await find(2)).toHaveProperty("refusal");
});

test("a cluster without a registry, or with one that is off, has no schemas", async () => {
  const rig = new JobRig();
  expect(await openSchemas(rig)(1)).toBeUndefined();
  rig.api.metadata.onReadOn = () => false;
  expect(await openSchemas(rig)(1).catch((error: unknown) => error)).toMatchObject({ retryable: true });
  const off = new JobRig("append", { settings: { "schema.registry.enable": "false" } });
  off.api.metadata.addTopic("_schemas");
  expect(await openSchemas(off)(1)).toBeUndefined();
});

test.each(["missing", "stopped"])("on a link's copy, an unknown id waits for a while if the copy of the registry is %s", async (state) => {
  const rig = new JobRig();
  const { metadata, clock } = rig.api;
  const copy = async (topicId: string, state: string) => {
    const entry = { link: "l", state, changedAtMs: clock.wallMs() } as LinkedTopic;
    await metadata.alterConfigs(LINKED_TOPICS.planChanges(metadata.image, [[topicId, entry]]));
  };
  if (state === "stopped") await register(rig, "other", '"int"').then(() => copy(metadata.image.getTopic("_schemas")!.topicId, state));
  await metadata.alterConfigs(LINKS.planChanges(metadata.image, [["l", { topics: [], excludes: [] } as unknown as Link]]));
  await copy(rig.table.topicId, "copying");
  const find = openSchemas(rig);
  expect(await find(7).catch((error: unknown) => error)).toMatchObject({ code: "table-registry-unavailable", retryable: true });
  expect(await find()).toBeUndefined();
  await clock.advance(15 * 60_000);
  expect(await find(7)).toEqual(state === "missing" ? undefined : { refusal: expect.any(String) });
});

test("clients do not have the route", async () => {
  const rig = new JobRig();
  const target = `/validation/${await register(rig, "t-value", '"int"')}/source?topic=t&part=value`;
  const ask = (caller: "broker" | { principal: string; host: string }) =>
    rig.api.services.registry.ask({ method: "GET", target, body: new Uint8Array() }, caller);
  expect([(await ask("broker")).status, (await ask({ principal: "User:a", host: "h" })).status]).toEqual([200, 404]);
});

test.each([50002, 50001, 42901, 404])("a registry that answers %d makes the job fail as retryable, without error rows", async (code) => {
  const rig = new JobRig();
  const id = await register(rig, "t-value", '"int"');
  interceptRecords(rig, (_, { findSchema }) => void findSchema("value", id));
  await rig.produce([[null, prefixSchemaId(id, Uint8Array.of(2))]]);
  const { registry } = rig.api.services;
  const { ask } = registry;
  registry.ask = async (): Promise<RegistryAnswer> => answerError(code, "away");
  expect(await rig.fail()).toMatchObject({ code: "table-registry-unavailable", retryable: true });
  registry.ask = ask;
  expect((await rig.catchUp()).at(-1)).toMatchObject({ errorRows: 0, added: [{ rowCount: 1 }] });
});
