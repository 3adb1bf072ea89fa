/** Which tenant has a subject, for the registry, for a version in its state, and for an import. */
import { expect, test } from "bun:test";
import { findTenant } from "../../../src/client/registry/import/narrow-import.ts";
import { RegistryState } from "../../../src/registry/state/registry-state.ts";
import { TenantSubjects } from "../../../src/registry/tenant-subjects.ts";
import { addTenant } from "../support/add-tenant.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";

test.each([
  [":.shop:orders-value", "shop"],
  [":.shop:com.example.Order", "shop"],
  [":.shop:bank.loans-value", "shop"],
  ["shop.orders-value", "shop"],
  ["shop.a.b-key", "shop"],
  ["shop.Order", undefined],
  ["shop-value", undefined],
  ["shop.a/b-value", undefined],
  ["shopping.orders-value", undefined],
  [":.shop.a:orders-value", undefined],
  [":.other:shop.orders-value", undefined],
])("the subject %s, which is older than the tenant shop, belongs to %p", async (subject, tenant) => {
  const [metadata, state] = [new FakeMetadata(), new RegistryState()];
  const key = { keytype: "SCHEMA", subject, version: 1, magic: 1 };
  const value = { subject, version: 1, id: 1, schema: '"int"', deleted: false };
  state.replay({ key: Buffer.from(JSON.stringify(key)), value: Buffer.from(JSON.stringify(value)) });
  const listAnswers = () => {
    const names = new TenantSubjects(metadata.image, "broker");
    return [names.findTenant(subject), names.findTenantOfVersion(state.getVersion(subject, 1)!), findTenant(subject, names.listTenants())];
  };
  expect(listAnswers()).toEqual([undefined, undefined, undefined]);
  await addTenant(metadata, "shop");
  expect(listAnswers()).toEqual([tenant, tenant, tenant]);
});
