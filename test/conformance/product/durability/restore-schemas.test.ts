/** `weir restore --topic` brings the schemas of a topic into a tenant, out of one, and into another tenant or cluster. */
import { afterAll, beforeAll, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const TIMEOUT_MS = 300_000;
const folder = new TemporaryFolder("restore-schemas");
const testWeir = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, TIMEOUT_MS);
const toRecord = (name: string, type: string) => JSON.stringify({ type: "record", name, fields: [{ name: "customer", type }] });
const settings = {
  "object.store": `file:${folder.path}/bucket`,
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "console.access": "open",
  "super.users": "User:ANONYMOUS",
};
let broker: WeirProcess;

const run = (line: string, stdin = "") =>
  runTool([weirExecutable, ...line.split(" "), "--bootstrap-server", broker.bootstrap], { cwd: folder.path, stdin, timeoutMs: TIMEOUT_MS });

async function must(line: string, stdin = ""): Promise<string> {
  const result = await run(line, stdin);
  expect(result).toMatchObject({ exitCode: 0 });
  return result.stdout;
}

const restore = async (words: string) => JSON.parse(await must(`restore --from ./vault ${words} --output json`));
const askRegistry = (path: string, init?: RequestInit) => fetch(`http://127.0.0.1:${broker.httpPort}/registry${path}`, init);
const readRegistry = async (path: string): Promise<unknown> => (await askRegistry(path)).json();

async function expectRefusal(words: string, reason: string): Promise<void> {
  expect(await run(`restore --from ./vault ${words}`)).toMatchObject({ exitCode: 1, stderr: expect.stringContaining(reason) });
}

async function write(method: string, path: string, body: object): Promise<void> {
  const response = await askRegistry(path, { method, headers: { "content-type": "application/json" }, body: JSON.stringify(body) });
  expect([response.status, await response.text()]).toEqual([200, expect.any(String)]);
}

beforeAll(async () => {
  if (!hasWeir) return;
  {
    await using first = await WeirProcess.start({ folder: folder.path, settings });
    broker = first;
    for (const tenant of ["shop", "pay"]) await must(`tenant create ${tenant}`);
    // These get the ids 1 to 5.
    await write("POST", "/subjects/customer/versions", { schema: toRecord("Customer", "string") });
    const references = [{ name: "Customer", subject: "customer", version: 1 }];
    await write("POST", "/subjects/orders-value/versions", { schema: toRecord("Order", "Customer"), references });
    await write("POST", "/subjects/:.shop:carts-value/versions", { schema: toRecord("Cart", "string") });
    await write("POST", "/subjects/com.example.Click/versions", { schema: toRecord("Click", "string") });
    await write("POST", "/subjects/salaries-value/versions", { schema: toRecord("Salary", "string") });
    await write("PUT", "/config/orders-value", { compatibility: "FULL" });
    await must("produce orders", "\0\0\0\0\x02\x06ada\n");
    await must("produce shop.carts", "\0\0\0\0\x03\x06bob\n");
    await must("produce pay.guesses", "\0\0\0\0\x05\x06eve\n");
    await must("produce clicks", "\0\0\0\0\x04\x06eve\n");
    await must("produce numbers", "\0\0\0\0\x04\0\0\0\n\0\0\0\0\0\0\0\x01\n\0\0\0\0\0\0\0\x02\n");
    await first.stop();
  }
  writeFileSync(join(folder.path, "backup.properties"), `object.store=${settings["object.store"]}\nupload.interval.ms=10\n`);
  const created = await runTool([weirExecutable, "backup", "create", "./vault", "--config", "backup.properties"], { cwd: folder.path });
  expect(created).toMatchObject({ exitCode: 0 });
  broker = await WeirProcess.start({ folder: folder.path, settings });
}, TIMEOUT_MS);
afterAll(async () => {
  await broker?.kill();
  folder[Symbol.dispose]();
});

testWeir("a tenant gets the schema with its id, its reference and its settings, and keeps no mode IMPORT", async () => {
  expect(await restore("--topic orders --as shop.restored")).toMatchObject({
    schemas: [
      { subject: ":.shop:customer", version: 1, id: 1 },
      { subject: ":.shop:restored-value", version: 1, id: 2 },
    ],
  });
  expect(await must("consume shop.restored --from beginning --until-end --decode")).toContain('{"customer":{"customer":"ada"}}');
  expect(await readRegistry("/config/:.shop:restored-value")).toMatchObject({ compatibilityLevel: "FULL" });
  expect(await readRegistry("/mode/:.shop:restored-value?defaultToGlobal=true")).toEqual({ mode: "READWRITE" });
});

testWeir("nothing is imported where the ids are found, or where bytes only look like one", async () => {
  for (const words of ["--topic orders --as again", "--topic numbers --as pay.numbers"])
    expect(await restore(words)).toMatchObject({ schemas: [] });
});

testWeir("a subject without versions keeps the settings that it has", async () => {
  await write("PUT", "/config/:.shop:prepared-value", { compatibility: "NONE" });
  for (const query of ["", "?permanent=true"]) await askRegistry(`/subjects/:.shop:restored-value${query}`, { method: "DELETE" });
  expect((await restore("--topic orders --as shop.prepared")).schemas).toEqual([{ subject: ":.shop:prepared-value", version: 1, id: 2 }]);
  expect(await readRegistry("/config/:.shop:prepared-value")).toMatchObject({ compatibilityLevel: "NONE" });
});

testWeir("a tenant does not get a schema from outside by writing its id into a record", async () => {
  expect(await restore("--topic pay.guesses --as pay.first")).toMatchObject({ schemas: [] });
  for (const query of ["", "?permanent=true"]) await askRegistry(`/subjects/salaries-value${query}`, { method: "DELETE" });
  await expectRefusal("--topic pay.guesses --as pay.second", "id 5 of salaries-value");
  expect(await readRegistry("/subjects?subjectPrefix=:.pay:")).toEqual([]);
});

testWeir("a schema leaves its tenant, and a subject that is named after its record keeps that name", async () => {
  expect((await restore("--topic shop.carts --as carts")).schemas).toEqual([{ subject: "carts-value", version: 1, id: 3 }]);
  expect((await restore("--topic clicks --as shop.clicks")).schemas).toEqual([{ subject: ":.shop:com.example.Click", version: 1, id: 4 }]);
});

testWeir("--no-schemas finishes a restore into a read-only context, and --schemas-only adds the schema later", async () => {
  const words = "--topic shop.carts --as pay.carts";
  await write("PUT", "/mode/:.pay:", { mode: "READONLY" });
  await expectRefusal(words, "READONLY");
  expect(await restore(`${words} --no-schemas`)).toMatchObject({ schemas: [], partitions: [{ endOffset: 1 }] });
  await expectRefusal(`${words} --schemas-only`, "READONLY");
  await write("PUT", "/mode/:.pay:", { mode: "READWRITE" });
  // A command that was killed leaves this.
  await write("PUT", "/mode/:.pay:carts-value", { mode: "IMPORT" });
  expect((await restore(`${words} --schemas-only`)).schemas).toEqual([{ subject: ":.pay:carts-value", version: 1, id: 3 }]);
  expect(await readRegistry("/mode/:.pay:carts-value?defaultToGlobal=true")).toEqual({ mode: "READWRITE" });
});

testWeir("a restore stays unfinished while an id of its records means another schema", async () => {
  await write("PUT", "/mode/:.pay:own-value", { mode: "IMPORT" });
  await write("POST", "/subjects/:.pay:own-value/versions", { schema: '"int"', id: 2, version: 1 });
  await expectRefusal("--topic orders --as pay.orders", "its id belongs to another schema");
  expect((await askRegistry("/subjects/:.pay:customer/versions")).status).toBe(404);
  expect(await must("config describe topic pay.orders")).toContain("weir.restore");

  for (const query of ["", "?permanent=true"]) await askRegistry(`/subjects/:.pay:own-value${query}`, { method: "DELETE" });
  await restore("--topic orders --as pay.orders");
  expect(await must("consume pay.orders --from beginning --until-end --decode")).toContain('{"customer":{"customer":"ada"}}');
});

testWeir("a cluster without a registry gets the schemas, and gives a new schema another id", async () => {
  using other = new TemporaryFolder("restore-schemas");
  await broker.kill();
  broker = await WeirProcess.start({ folder: other.path });
  expect(await restore("--topic orders")).toMatchObject({ schemas: [{ id: 1 }, { subject: "orders-value", id: 2 }], warnings: [] });
  expect(await must("consume orders --from beginning --until-end --decode")).toContain('"ada"');
  await write("POST", "/subjects/new-value/versions", { schema: '"int"' });
  expect(await readRegistry("/subjects/new-value/versions/1")).toMatchObject({ id: 3 });
});
