/** Imports into a registry that has tenants. */
import { expect, test } from "bun:test";
import { prepareImport, runImport } from "../../../../src/client/registry/import/registry-import.ts";
import { type AskRegistry, RegistryClient } from "../../../../src/client/registry/registry-client.ts";
import { drive } from "../../controller/cluster-harness.ts";
import { addTenant } from "../../support/add-tenant.ts";
import { GuardedApi, SECURED } from "../../support/registry-guards.ts";
import { avro, TestRegistry } from "./test-registry.ts";

const PART = avro("Part", { size: "int" });
const ORDER = avro("Order", { part: "Part" }, [{ name: "Part", subject: "part", version: 3 }]);
const PAYMENT = avro("Payment", { sum: "long" });

async function start() {
  const source = new TestRegistry().client;
  await source.setMode("", "IMPORT");
  await source.importVersion({ ...PART, subject: "part", version: 3, id: 1 });
  await source.importVersion({ ...ORDER, subject: "orders-value", version: 2, id: 7 });
  await source.setConfig("", { compatibilityLevel: "NONE" });
  await source.setConfig(":.__GLOBAL:", { normalize: true });
  await source.setConfig("part", { compatibilityLevel: "FULL" });
  const api = new GuardedApi(SECURED);
  for (const name of ["shop", "pay"]) await addTenant(api.metadata, name);
  const askAs =
    (user: string): AskRegistry =>
    (request) =>
      drive(api.clock, api.services.registry.ask(request, { principal: `User:${user}`, host: "127.0.0.1" }));
  const as = (user: string) => new RegistryClient(askAs(user));
  const [operator, shop, pay] = [as("ANONYMOUS"), as("shop.boss"), as("pay.boss")];
  expect((await pay.register("payments-value", PAYMENT)).id).toBe(1);
  const readPay = async () => [await pay.listSchemas(), await pay.readConfig(""), await pay.readMode(""), await pay.readSchema(1)];
  const before = await readPay();
  /** The neighbour is compared after each change, because the command may be killed there. */
  const copy = async (tenant: string | undefined, staysInImport = false, user = "ANONYMOUS") => {
    const target = new RegistryClient(async (request) => {
      const answer = await askAs(user)(request);
      if (request.method !== "GET") expect(await readPay()).toEqual(before);
      return answer;
    });
    const options = { source, target, tenant, staysInImport, progress: () => {} };
    const prepared = await prepareImport(options);
    await runImport(options, prepared, () => false);
    return prepared.plan;
  };
  return { source, operator, shop, copy };
}

test("a tenant gets the ids, versions, references and settings, and its neighbour with the same id keeps its own", async () => {
  const { shop, operator, copy } = await start();
  expect((await copy("shop", true)).conflicts).toEqual([]);
  await expect(shop.register("new-value", PAYMENT)).rejects.toThrow("import mode");
  await copy("shop");
  expect(await shop.readSchema(1)).toMatchObject(PART);
  expect(await shop.lookUp("orders-value", ORDER)).toMatchObject({ ...ORDER, id: 7, version: 2 });
  expect(await shop.readConfig("")).toEqual({ compatibilityLevel: "NONE", normalize: true });
  expect(await shop.readConfig("part")).toEqual({ compatibilityLevel: "FULL" });
  expect((await shop.register("new-value", PAYMENT)).id).toBe(8);
  expect(await operator.readMode(":.shop:")).toBeUndefined();
  expect(await copy("shop")).toMatchObject({ additions: [], configs: new Map(), modes: new Map() });
});

test("without a tenant, the source's settings go to its subjects", async () => {
  const { operator, copy } = await start();
  await copy(undefined, true);
  expect([await operator.readMode("part"), await operator.readMode("")]).toEqual(["IMPORT", "READWRITE"]);
  await copy(undefined);
  expect(await operator.readMode("part")).toBeUndefined();
  expect(await operator.readConfig("orders-value")).toEqual({ compatibilityLevel: "NONE", normalize: true });
  expect(await operator.readConfig("part")).toEqual({ compatibilityLevel: "FULL", normalize: true });
});

test.each([
  ["shop", [":.pay:x", "thief", "high", ":.shop:indirect"]],
  [undefined, [":.pay:x", "thief", "high", "indirect", "pay.y-value"]],
])("an import with the tenant %p leaves out what would reach another one", async (tenant, expected) => {
  const { source, operator, copy } = await start();
  const add = (subject: string, id: number, referenced?: string) => {
    const references = referenced === undefined ? [] : [{ name: "R", subject: referenced, version: 1 }];
    return source.importVersion({ ...avro(`R${id}`, {}, references), subject, version: 1, id });
  };
  await add(":.pay:x", 10);
  await add("pay.y-value", 11);
  await add("thief", 12, ":.pay:payments-value");
  await add("indirect", 13, "thief");
  await add("high", 2 ** 31 - 1);
  await source.setConfig(":.pay:", { compatibilityLevel: "NONE" });
  await source.setConfig("orders-value", { alias: ":.pay:payments-value" });
  const { conflicts, warnings } = await copy(tenant);
  expect(conflicts.map(({ subject }) => subject).sort()).toEqual(expected.toSorted());
  expect(warnings.join()).toContain("the alias of orders-value is not copied");
  expect((await operator.register("next", PAYMENT)).id).toBeLessThan(20);
});

test("the id or the name of an adopted subject is a conflict", async () => {
  const { operator, copy } = await start();
  await operator.setMode("", "IMPORT", true);
  await operator.importVersion({ ...PAYMENT, subject: "shop.orders-value", version: 1, id: 1 });
  await operator.reset("mode", "");
  expect((await copy("shop")).conflicts.map(({ reason }) => reason)).toEqual([
    "the tenant has this subject already, as shop.orders-value",
    "its id belongs to another schema, version 1 of shop.orders-value",
  ]);
});

test("an unknown tenant and a member are refused", async () => {
  const { copy } = await start();
  await expect(copy("shpo")).rejects.toThrow("there is no tenant shpo");
  await expect(copy("shop", false, "shop.boss")).rejects.toThrow("ask an operator");
});
