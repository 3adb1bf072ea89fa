/** Which tokens make an OAuth client a member of a tenant. */
import { expect, test } from "bun:test";
import { OAuthExchange } from "../../../../src/security/sasl/oauth-exchange.ts";
import { tryReadServiceAccount } from "../../../../src/security/sasl/service-account.ts";
import { type Assignee, listClientMembers } from "../../../../src/security/tenants/assigned-names.ts";

test.each([
  [{ sub: "1", azp: "App", client_id: "App", preferred_username: "service-account-app" }, "App"],
  [{ sub: "1", clientId: "app", preferred_username: "service-account-app" }, "app"],
  [{ sub: "app", cid: "app" }, "app"],
  [{ sub: "1", azp: "app", client_id: "app", preferred_username: "alice" }, undefined],
  [{ sub: "1", azp: "app", preferred_username: "service-account-app" }, undefined],
  [{ sub: 1, client_id: 1 }, undefined],
])("the token %j is the own token of the client %p", (claims, clientId) => {
  expect(tryReadServiceAccount(claims)).toBe(clientId as string);
});

test("a login lasts while its client stays in the same tenant, and a client of two tenants is rejected", async () => {
  let tenants: Assignee[] = [];
  const logIn = (serviceAccount: string) =>
    new OAuthExchange({ check: async () => ({ kind: "valid", user: "1", expiresAtMs: 1, serviceAccount }) }, (id) =>
      listClientMembers(tenants, id),
    ).step(Buffer.from("n,,\x01auth=Bearer x\x01\x01"));
  const before = await logIn("app");
  expect(before).toMatchObject({ principal: "User:1" });
  tenants = [{ name: "shop", clients: ["app", "shop*"] }];
  expect(before.kind === "done" && before.isValid()).toBe(false);
  expect(await logIn("app")).toMatchObject({ principal: "User:shop.app" });
  expect(await logIn("shop.web")).toMatchObject({ principal: "User:shop.web" });
  expect(await logIn("apple")).toMatchObject({ principal: "User:1" });
  tenants.push({ name: "bank", clients: ["a*"] });
  expect(await logIn("app")).toMatchObject({ kind: "failed" });
});
