/** What forks, undeletions, deletions and new tenants say about schemas. */
import { expect, test } from "bun:test";
import {
  findCopyWarnings,
  findInheritedSettings,
  findKeptSubjects,
  refuseLostSchemas,
} from "../../../../src/client/registry/topic-subjects.ts";
import { addTenant } from "../../support/add-tenant.ts";
import { openHarnessClient } from "../../support/harness-client.ts";
import { avroRecord, GuardedApi, SECURED } from "../../support/registry-guards.ts";

const VALIDATED = { "confluent.value.schema.validation": "true" };
const says = (words: RegExp) => [expect.stringMatching(words)];

async function start() {
  const api = new GuardedApi(SECURED);
  for (const name of ["shop", "bank", "lab"]) await addTenant(api.metadata, name);
  await api.register(":.shop:orders-value", avroRecord("Order"));
  const client = openHarnessClient(api);
  const copy = async (source: string, name: string, settings = {}) => {
    await api.create(name, settings);
    return findCopyWarnings(client, { source, name });
  };
  return { api, client, copy };
}

test("a copy in another tenant, or outside all, is refused because its records could not be decoded there", async () => {
  const { client } = await start();
  const check = (source: string, name: string, isMeant = false) => refuseLostSchemas(client, { source, name }, isMeant);
  await expect(check("shop.orders", "bank.orders")).rejects.toThrow(/not be decoded in the tenant bank.*share shop.orders instead/);
  await expect(check("shop.orders", "no.tenant")).rejects.toThrow(/not be decoded outside the tenants.*--without-schemas/);
  // Its records may have the subjects of RecordNameStrategy.
  await expect(check("shop.other", "bank.other")).rejects.toThrow("not be decoded");
  const allowed = [check("lab.runs", "bank.runs"), check("shop.orders", "shop.copy"), check("shop.orders", "bank.orders", true)];
  expect(await Promise.all(allowed)).toEqual([undefined, undefined, undefined]);
});

test("a copy under another name says that it lacks the subject, or gets one of a stranger", async () => {
  const { api, copy } = await start();
  expect(await copy("shop.orders", "shop.a")).toEqual(says(/no subject shop.a-value.*do not apply to topic shop.a; register/));
  expect(await copy("shop.orders", "shop.b", VALIDATED)).toEqual(says(/topic shop.b rejects values/));
  await api.register(":.shop:c-value", avroRecord("Other"));
  expect(await copy("shop.orders", "shop.c")).toEqual(says(/shop.c-value exists already/));
  await api.ask("PUT /config/:.shop:d-value", { alias: "orders-value" });
  expect([await copy("shop.orders", "shop.d", VALIDATED), await copy("shop.plain", "shop.e")]).toEqual([[], []]);
});

test("an undeletion says if the topic demands a subject that is gone", async () => {
  const { copy } = await start();
  expect(await copy("shop.orders", "shop.orders", VALIDATED)).toEqual([]);
  expect(await copy("shop.gone", "shop.gone", VALIDATED)).toEqual(says(/no subject shop.gone-value/));
});

test("a deletion names the subjects that stay, and a new tenant the settings that it inherits", async () => {
  const { api, client } = await start();
  expect(await findKeptSubjects(client, ["shop.plain", "shop.orders"])).toEqual(says(/shop.orders-value stays/));
  await api.ask("PUT /mode/:.lab:", { mode: "READONLY" });
  expect([await findInheritedSettings(client, "lab"), await findInheritedSettings(client, "bank")]).toEqual([says(/READONLY/), []]);
});
