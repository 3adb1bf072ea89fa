import { expect, test } from "bun:test";
import { RegistryWorld, record, stored } from "../registry-world.ts";

const MONEY = { type: "record", name: "Money", namespace: "shop", fields: [{ name: "cents", type: "long" }] };
const withField = (type: unknown, more: object = {}) =>
  JSON.stringify({ type: "record", name: "R", fields: [{ name: "a", type, ...more }] });
const proto = (body: string, syntax = "proto3") => ({ schemaType: "PROTOBUF", schema: `syntax = "${syntax}"; ${body}` });
const importOf = (name: string) => `"google/protobuf/${name}.proto";`;
const SOURCE_OPTION = `import ${importOf("descriptor")} extend google.protobuf.FieldOptions { int32 note = 5000 [retention = RETENTION_SOURCE]; }`;

test.each([
  [
    "scale before precision",
    { schema: withField({ type: "bytes", logicalType: "decimal", precision: 4, scale: 2 }) },
    { schema: withField({ type: "bytes", scale: 2, precision: 4, logicalType: "decimal" }) },
  ],
  ["other orders of aliases", { schema: withField("int", { aliases: ["x", "y"] }) }, { schema: withField("int", { aliases: ["y", "x"] }) }],
  ["0 for the default 0.0", { schema: record("a:double=0").replace(":0", ":0.0") }, { schema: record("a:double=0") }],
  [
    "a oneof after the other fields",
    proto("message M { int32 a = 1; oneof kind { int32 b = 2; } int32 c = 3; }"),
    proto("message M { int32 a = 1; int32 c = 3; oneof kind { int32 b = 2; } }"),
  ],
  [
    "public imports last",
    proto(`import public ${importOf("any")} import ${importOf("empty")} message M {}`),
    proto(`import ${importOf("empty")} import public ${importOf("any")} message M {}`),
  ],
  [
    "a method without braces",
    proto("message M {} service S { rpc F(M) returns (M) {} }"),
    proto("message M {} service S { rpc F(M) returns (M); }"),
  ],
  [
    "the extensions of one message together",
    proto(
      "message M { extensions 1 to 9; } message N { extensions 1; } extend M { optional int32 a = 1; } extend N { optional int32 b = 1; } extend M { optional int32 c = 2; }",
      "proto2",
    ),
    proto(
      "message M { extensions 1 to 9; } message N { extensions 1; } extend M { optional int32 a = 1; optional int32 c = 2; } extend N { optional int32 b = 1; }",
      "proto2",
    ),
  ],
  [
    "no option that generated code drops",
    proto(`${SOURCE_OPTION} message M { int32 a = 1 [(note) = 7]; }`),
    proto(`${SOURCE_OPTION} message M { int32 a = 1; }`),
  ],
])("a client that writes %s finds the registered version", async (_case, registered, sent) => {
  const world = new RegistryWorld();
  const { id, schema } = await world.get("POST /subjects/s/versions", registered);
  for (const path of ["s", "s/versions"]) expect(await world.get(`POST /subjects/${path}`, sent)).toMatchObject({ id, schema, version: 1 });
});

test.each([
  ["fields", "message M { int32 a = 1; int32 b = 2; }", "message M { int32 b = 2; int32 a = 1; }"],
  ["messages", "message M {} message N {}", "message N {} message M {}"],
  ["a group and a message", "message M { message N {} optional group G = 1 {} }", "message M { optional group G = 1 {} message N {} }"],
])("another order of %s is another schema", async (_case, first, second) => {
  const world = new RegistryWorld();
  const syntax = first.includes("group") ? "proto2" : "proto3";
  await world.get("POST /subjects/s/versions", proto(first, syntax));
  expect(await world.errorOf("POST /subjects/s", proto(second, syntax))).toBe(40403);
});

test("a generated class, which has its references written in, finds the version that has them as references", async () => {
  const world = new RegistryWorld();
  await world.register("money", JSON.stringify(MONEY));
  const references = [{ name: "shop.Money", subject: "money", version: 1 }];
  const id = await world.register("s", withField("shop.Money"), { references });
  expect(await world.get("POST /subjects/s", { schema: withField(MONEY) })).toMatchObject({ id, references });
  expect(await world.register("s", withField(MONEY))).toBe(id);
  expect(await world.errorOf("POST /subjects/s", { schema: withField({ ...MONEY, doc: "other" }) })).toBe(40403);
  expect(await world.errorOf("POST /subjects/s", { schema: withField("shop.Money") })).toBe(42201);
});

test("a client that leaves out built-in imports finds the version that has them as references", async () => {
  const world = new RegistryWorld();
  const name = "google/protobuf/empty.proto";
  await world.get("POST /subjects/empty/versions", proto("package google.protobuf; message Empty {}"));
  const body = proto(`import "${name}"; message M { google.protobuf.Empty e = 1; }`);
  const { id } = await world.get("POST /subjects/s/versions", { ...body, references: [{ name, subject: "empty", version: 1 }] });
  expect((await world.get("POST /subjects/s", body)).id).toBe(id);
});

test("a subject that only another context has is found without its prefix, unless a context is named", async () => {
  const world = new RegistryWorld();
  const [A, B] = [record("a:int"), record("b:int")];
  await world.register(":.eu:s", A);
  await world.register(":.us:s", B);
  expect(await world.get("GET /subjects/s/versions/latest")).toMatchObject({ subject: ":.eu:s", schema: A });
  expect(await world.get("GET /subjects/s/versions/1/schema")).toBe(A);
  expect(await world.get("POST /subjects/s", { schema: B })).toMatchObject({ subject: ":.us:s", id: 2 });
  for (const path of ["/subjects/:.:s", "/contexts/./subjects/s"]) expect(await world.errorOf(`GET ${path}/versions/1`)).toBe(40401);
  expect(await world.errorOf("DELETE /subjects/s")).toBe(40401);
  await world.register("s", '"int"');
  expect(await world.get("GET /subjects/s/versions/1/schema")).toBe('"int"');
  expect(await world.errorOf("POST /subjects/s", { schema: B })).toBe(40403);
});

test("an id that two contexts have stands for the schema of the subject that is named", async () => {
  const world = new RegistryWorld();
  await world.writeForeign(stored("other", 1, 1, '"int"'), stored(":.eu:s", 3, 1, '"string"'), stored("twin", 2, 1, '"int"'));
  expect(await world.get("GET /schemas/ids/1?subject=s")).toMatchObject({ subject: ":.eu:s", version: 3, schema: '"string"' });
  expect(await world.get("GET /schemas/ids/1?subject=twin")).toMatchObject({ subject: "twin", version: 2, schema: '"int"' });
  for (const query of ["", "?subject=unknown"])
    expect(await world.get(`GET /schemas/ids/1${query}`)).toMatchObject({ subject: "other", version: 1 });
});
