import { expect, test } from "bun:test";
import { RegistryWorld, record } from "../registry-world.ts";

const A = record("a:int");

test("the registry names its cluster and its version", async () => {
  const world = new RegistryWorld();
  const clusters = { "kafka-cluster": world.metadata.image.clusterId, "schema-registry-cluster": "schema-registry" };
  expect(await world.get("GET /v1/metadata/id")).toEqual({ scope: { path: [], clusters }, id: "" });
  expect(await world.get("GET /v1/metadata/version")).toEqual({ version: "1.2.3", commitId: "0123abcd" });
  expect((await world.ask("GET /registry/subjects")).body.message).toContain("one /registry too many");
});

test("a mistyped parameter or field is refused with the right name, and another unknown one is ignored", async () => {
  const world = new RegistryWorld();
  await world.register("s", A, { subject: "s", ts: 1, deleted: false });
  const messageOf = async (line: string, body?: object) => (await world.ask(line, body)).body.message;
  expect(await messageOf("DELETE /subjects/s?permanant=true")).toContain("Did you mean permanent?");
  expect(await messageOf("GET /schemas/ids/1?format=serialised")).toContain("Did you mean serialized?");
  expect(await messageOf("POST /subjects/t/versions", { schema: '{"type":"string"}', schema_type: "JSON" })).toContain(
    "Did you mean schemaType?",
  );
  expect(await world.get("GET /subjects?_=1&cacheBuster=2")).toEqual(["s"]);
});

test("the list of schemas can be filtered by the type of a rule, and shows aliases", async () => {
  const world = new RegistryWorld();
  await world.register("plain", A);
  await world.register("ruled", A, { ruleSet: { domainRules: [{ name: "r", type: "ENCRYPT" }] } });
  await world.get("PUT /config/short", { alias: "plain" });
  expect(await world.get("GET /schemas?ruleType=ENCRYPT")).toMatchObject([{ subject: "ruled" }]);
  expect(await world.get("GET /schemas?aliases=true&subjectPrefix=sh")).toMatchObject([{ subject: "plain", aliases: ["short"] }]);
});

test("references are qualified, and extensions are left out, if a client asks for it", async () => {
  const world = new RegistryWorld();
  await world.register(":.eu:item", A);
  const id = await world.register(":.eu:list", '{"type":"array","items":"R"}', {
    references: [{ name: "R", subject: "item", version: 1 }],
  });
  for (const name of ["referenceFormat", "reference_format"]) {
    expect((await world.get(`GET /schemas/ids/${id}?${name}=qualified`)).references).toEqual([
      { name: "R", subject: ":.eu:item", version: 1 },
    ]);
  }
  await world.register("p", "message M { optional int32 a = 1; extensions 5 to 9; } extend M { optional int32 b = 5; }", {
    schemaType: "PROTOBUF",
  });
  const text = await world.get("GET /subjects/p/versions/1/schema?format=ignore_extensions");
  expect(text).toBe('syntax = "proto2";\n\nmessage M {\n  optional int32 a = 1;\n}\n');
});

test("a version is found by metadata that Python's client has encoded twice", async () => {
  const world = new RegistryWorld();
  await world.register("s", A, { metadata: { properties: { "app:team": "a b" } } });
  expect((await world.get("GET /subjects/s/metadata?key=app%253Ateam&value=a%2520b")).version).toBe(1);
});
