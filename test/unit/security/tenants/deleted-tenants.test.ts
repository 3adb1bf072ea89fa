/** What a deleted tenant leaves behind. */
import { expect, test } from "bun:test";
import type { KafkaClient } from "../../../../src/client/kafka-client.ts";
import { findRegistryRefusal } from "../../../../src/link/schemas/whole-registry.ts";
import { listOtherTenants } from "../../../../src/metadata/links/link-scope.ts";
import { TenantQuotas } from "../../../../src/security/tenants/tenant-quotas.ts";
import { startTenants } from "../../api/tenants/tenant-harness.ts";

const DELETED = { isClosed: true, isDeleted: true };

test("a request that still waits for the rate of a deleted tenant has no limit", async () => {
  const { api, setTenant } = await startTenants();
  await setTenant("shop", { limits: { produceBytesPerSecond: 10 } });
  const limiter = new TenantQuotas(api.services).findLimiter({ principal: "User:shop.bob" })!;
  let hasBegun = false;
  expect([1, 2].map(() => limiter.tryAdmit("produce", 1_000, () => (hasBegun = true)))).toEqual([true, false]);
  await setTenant("shop", DELETED);
  await api.clock.advance(100);
  expect(hasBegun).toBe(true);
});

test("a link need not keep its ACLs away from a deleted tenant, but from a closed one", async () => {
  const { api, setTenant } = await startTenants();
  await setTenant("shop", DELETED);
  await setTenant("bank", { isClosed: true });
  expect(listOtherTenants(api.metadata.image, { topics: [] })).toEqual(["bank"]);
});

test("deleted tenants do not keep a link from copying the whole registry", async () => {
  const { api, setTenant } = await startTenants();
  for (const name of ["shop", "bank"]) await setTenant(name, DELETED);
  // Without a tenant here, the source is not asked.
  expect(await findRegistryRefusal({} as KafkaClient, api.metadata.image)).toBeUndefined();
});
