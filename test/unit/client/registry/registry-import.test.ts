import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { prepareImport, runImport } from "../../../../src/client/registry/import/registry-import.ts";
import { type AskRegistry, RegistryClient } from "../../../../src/client/registry/registry-client.ts";
import { KarapaceLike, OLDER_VERSIONS, OlderRegistry } from "../../../support/older-registry.ts";
import { avro, TestRegistry } from "./test-registry.ts";

async function prepare(source: AskRegistry, target: AskRegistry, staysInImport = false) {
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  const options = { source: new RegistryClient(source), target: new RegistryClient(target), staysInImport, progress: () => {}, warn };
  const prepared = await prepareImport(options);
  return { plan: prepared.plan, warnings, run: (isStopped = () => false) => runImport(options, prepared, isStopped) };
}

const copy = async (source: AskRegistry, target: AskRegistry, staysInImport = false) =>
  (await prepare(source, target, staysInImport)).run();
const listWrites = ({ requests }: TestRegistry): string[] => requests.splice(0).filter((request) => !request.startsWith("GET"));

function openOlder(): OlderRegistry {
  const older = new OlderRegistry(OLDER_VERSIONS);
  older.levels.set("", "FULL").set("orders-value", "NONE");
  older.modes.set("", "READONLY").set("pings-value", "READWRITE");
  return older;
}

async function expectOlder({ client }: TestRegistry): Promise<void> {
  for (const { isDeleted = false, ...version } of OLDER_VERSIONS) {
    expect(await client.readVersion(version.subject, version.version, true)).toMatchObject(version);
    expect((await client.listSchemas()).some((each) => each.subject === version.subject && each.id === version.id)).toBe(!isDeleted);
  }
  expect([await client.readConfig(""), await client.readConfig("orders-value")]).toEqual([
    { compatibilityLevel: "FULL" },
    { compatibilityLevel: "NONE" },
  ]);
  expect(await Promise.all(["", "pings-value", "orders-value"].map((scope) => client.readMode(scope)))).toEqual([
    "READWRITE",
    "READWRITE",
    undefined,
  ]);
}

test("an older registry is copied with its ids, and new ids are higher", async () => {
  const target = new TestRegistry();
  const { run } = await prepare(openOlder().ask, target.ask);
  expect(listWrites(target)).toEqual([]);
  await run();
  await expectOlder(target);
  expect((await target.client.register("new-value", avro("New", {}))).id).toBeGreaterThan(100_007);
  listWrites(target);
  await copy(openOlder().ask, target.ask);
  expect(listWrites(target)).toEqual([]);
});

test("contexts, GUIDs, contracts, aliases and modes are copied", async () => {
  const [source, target] = [new TestRegistry(), new TestRegistry()];
  const { client } = source;
  await client.setMode("", "IMPORT");
  const guid = "0a0b0c0d-0000-4000-8000-000000000001";
  await client.importVersion({ ...avro("A", {}), subject: "a", version: 3, id: 9, guid, metadata: { properties: { owner: "x" } } });
  await client.importVersion({ ...avro("B", {}), subject: ":.eu:b", version: 1, id: 9 });
  await client.setMode("", "READWRITE");
  await client.register(":.eu:c", avro("C", { b: "B" }, [{ name: "B", subject: "b", version: 1 }]));
  await client.register("old", avro("Old", {}));
  await client.delete("old");
  await client.setConfig("old", { alias: "a" });
  await client.setConfig(":.eu:", { compatibilityLevel: "FORWARD", normalize: true });
  await client.setMode(":.eu:", "READONLY");
  await copy(source.ask, target.ask);
  for (const deleted of [false, true]) expect(await target.client.listSchemas({ deleted })).toEqual(await client.listSchemas({ deleted }));
  expect(await target.client.readSchema(guid)).toMatchObject({ metadata: { properties: { owner: "x" } } });
  expect(await target.client.readConfig(":.eu:")).toEqual({ compatibilityLevel: "FORWARD", normalize: true });
  expect(await target.client.readConfig("old")).toEqual({ alias: "a" });

  // Catching up passes through the read-only context, and leaves it read-only.
  await client.setMode(":.eu:c", "READWRITE");
  await client.delete(":.eu:c");
  await client.setMode(":.eu:d", "READWRITE");
  await client.register(":.eu:d", avro("D", {}));
  await copy(source.ask, target.ask);
  expect(await target.client.listSubjects()).toEqual([":.eu:b", ":.eu:d", "a"]);
  expect(await target.client.readMode(":.eu:")).toBe("READONLY");
});

test("an import that is cut off at any change is completed by the next one", async () => {
  for (let allowed = 0, isWhole = false; !isWhole; allowed++) {
    const target = new TestRegistry();
    let left = allowed;
    const cut: AskRegistry = (request) =>
      request.method !== "GET" && left-- <= 0
        ? Promise.reject(new Trouble({ code: "cut", message: "cut", retryable: false }))
        : target.ask(request);
    await copy(openOlder().ask, cut).then(
      () => {
        isWhole = true;
      },
      (error) => expect(error).toMatchObject({ code: "cut" }),
    );
    await copy(openOlder().ask, target.ask);
    await expectOlder(target);
  }
});

test("a stopped import restores the mode, and has reserved the source's ids", async () => {
  const target = new TestRegistry();
  let changes = 0;
  await expect((await prepare(openOlder().ask, target.ask)).run(() => changes++ >= 2)).rejects.toMatchObject({ code: "interrupted" });
  expect((await target.client.register("new-value", avro("New", {}))).id).toBeGreaterThan(100_007);
});

test("the target's own mode comes back, unless it is to stay in IMPORT", async () => {
  const [frozen, waiting] = [new TestRegistry(), new TestRegistry()];
  await frozen.client.setMode("", "READONLY");
  await copy(openOlder().ask, frozen.ask);
  await copy(openOlder().ask, waiting.ask, true);
  expect([await frozen.client.readMode(""), await waiting.client.readMode("")]).toEqual(["READONLY", "IMPORT"]);
  await copy(openOlder().ask, waiting.ask);
  await expectOlder(waiting);
});

test("conflicts are found before anything is changed, and only they are left out", async () => {
  const target = new TestRegistry();
  await target.client.register("mine", avro("Mine", {}));
  const source = new OlderRegistry([
    { subject: "same-id", version: 1, id: 1, schema: '"int"' },
    { subject: "mine", version: 1, id: 5, schema: '"long"' },
    { subject: "user", version: 1, id: 6, schema: '"X"', references: [{ name: "X", subject: "same-id", version: 1 }] },
    { subject: "fine", version: 1, id: 7, schema: '"float"' },
    { subject: "twice", version: 1, id: 7, schema: '"double"' },
    { subject: "xml", version: 1, id: 2, schemaType: "XSD", schema: "<a/>" },
  ]);
  const { plan, run } = await prepare(source.ask, target.ask);
  expect(Object.fromEntries(plan.conflicts.map(({ subject, reason }) => [subject, reason]))).toEqual({
    "same-id": "its id belongs to another schema, version 1 of mine",
    mine: "the target has this version with the id 1",
    user: "it refers to a version that has a conflict",
    twice: "its id belongs to another schema, version 1 of fine",
    xml: "Weir does not know the type XSD",
  });
  await run();
  expect(await target.client.listSubjects()).toEqual(["fine", "mine"]);
});

test("a deleted version that a live one refers to stays live, with a warning", async () => {
  const source = new OlderRegistry(OLDER_VERSIONS.map((each) => ({ ...each, ...(each.subject === "z/money" ? { isDeleted: true } : {}) })));
  const { plan, run } = await prepare(source.ask, new TestRegistry().ask);
  expect(plan.warnings).toEqual(["version 1 of z/money is not deleted, because a schema refers to it"]);
  await run();
});

test("the verification notices a write that was answered and not stored", async () => {
  const target = new TestRegistry();
  const lossy: AskRegistry = async (request) =>
    request.method === "POST" && request.target.includes("pings") ? { status: 200, body: Buffer.from('{"id":13}') } : target.ask(request);
  await expect(copy(openOlder().ask, lossy)).rejects.toThrow("the target differs from the source in version 1 of pings-value");
});

test("the settings of :.__GLOBAL: are copied without its mode, and that mode in the target stops no import", async () => {
  const [source, target] = [new TestRegistry(), new TestRegistry()];
  const config = { compatibilityPolicy: "LENIENT", defaultRuleSet: { domainRules: [{ name: "r", type: "CEL" }] } };
  await source.client.setConfig(":.__GLOBAL:", config);
  await source.client.register(":.eu:a", avro("A", {}));
  await source.client.setMode(":.__GLOBAL:", "READONLY");
  await target.client.setMode(":.__GLOBAL:", "READWRITE");
  await copy(source.ask, target.ask);
  expect([await target.client.readConfig(":.__GLOBAL:"), await target.client.readMode(":.__GLOBAL:")]).toEqual([config, "READWRITE"]);
  expect(await target.client.listSchemas()).toEqual(await source.client.listSchemas());
});

test("soft-deleted versions arrive as such from a registry whose list of schemas reads `deleted` the other way round", async () => {
  const [source, target] = [new KarapaceLike(OLDER_VERSIONS), new TestRegistry()];
  await copy(source.askAsKarapace, target.ask);
  const listIds = async (deleted: boolean) => (await target.client.listSchemas({ deleted })).map(({ id }) => id).sort((a, b) => a - b);
  expect([await listIds(true), await listIds(false)]).toEqual([
    [7, 7, 12, 13, 14, 41, 100_007],
    [7, 7, 13, 14, 100_007],
  ]);
});

test("no subject overrides the mode IMPORT, whether its mode is its own or only reported for it", async () => {
  for (const ask of [new KarapaceLike(OLDER_VERSIONS).askAsKarapace, openOlder().ask]) {
    const target = new TestRegistry();
    await copy(ask, target.ask, true);
    for (const subject of ["prices-value", "pings-value"]) expect(await target.client.readMode(subject, true)).toBe("IMPORT");
    await copy(ask, target.ask);
    expect(await target.client.readMode("prices-value")).toBeUndefined();
  }
});

test("the verification asks the source by ids, and notices a version that its subjects hide", async () => {
  const hidden = { subject: "hidden-value", version: 1, id: 100_008, schema: '"int"' };
  const [whole, shown] = [new KarapaceLike([...OLDER_VERSIONS, hidden]), new KarapaceLike(OLDER_VERSIONS)];
  const ask: AskRegistry = (request) => (request.target.startsWith("/schemas/ids/") ? whole : shown).askAsKarapace(request);
  await expect(copy(ask, new TestRegistry().ask)).rejects.toThrow("in version 1 of hidden-value, which has the id 100008");
});

test("the last import stays unfinished if the source gets a version meanwhile, so that its id is not assigned again", async () => {
  const [source, target] = [new KarapaceLike(OLDER_VERSIONS), new TestRegistry()];
  const { run } = await prepare(source.askAsKarapace, target.ask);
  source.versions.push({ subject: "new-value", version: 1, id: 100_008, schema: '"int"' });
  await expect(run()).rejects.toThrow("version 1 of new-value was registered during the import");
  await expect(target.client.register("other-value", avro("Other", {}))).rejects.toThrow("import mode");
  await copy(source.askAsKarapace, target.ask);
  expect((await target.client.register("other-value", avro("Other", {}))).id).toBeGreaterThan(100_008);
});

test("a version that the source gets during an import that keeps the mode IMPORT is a warning", async () => {
  const source = new KarapaceLike(OLDER_VERSIONS);
  const { run, warnings } = await prepare(source.askAsKarapace, new TestRegistry().ask, true);
  source.versions.push({ subject: "new-value", version: 1, id: 100_008, schema: '"int"' });
  await run();
  expect(warnings).toEqual(["version 1 of new-value was registered during the import. Run the command again"]);
});

test("a history in which a decimal changed its scale is imported, and its producers still start", async () => {
  const [source, target] = [new TestRegistry(), new TestRegistry()];
  const price = (scale: number) => avro("Price", { amount: { type: "bytes", logicalType: "decimal", precision: 9, scale } });
  await source.client.setConfig("prices-value", { compatibilityLevel: "NONE" });
  const ids = [];
  for (const scale of [2, 4]) ids.push((await source.client.register("prices-value", price(scale))).id);
  await source.client.setConfig("prices-value", { compatibilityLevel: "FULL_TRANSITIVE" });
  await copy(source.ask, target.ask);
  for (const [at, scale] of [2, 4].entries()) expect((await target.client.register("prices-value", price(scale))).id).toBe(ids[at]!);
  await expect(target.client.register("prices-value", price(6))).rejects.toThrow("LOGICAL_TYPE_MISMATCH");
});
