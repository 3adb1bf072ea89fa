/** Which groups a token has, in the shapes that Microsoft Entra ID and Keycloak document. */
import { expect, test } from "bun:test";
import { SETTINGS } from "../../../../src/config/settings.ts";
import { type GroupsGap, MAX_GROUPS, readGroups } from "../../../../src/security/sasl/token-groups.ts";

const USUAL = SETTINGS.get("authorizer.groups.claims")!.default!;
const ID = "0b1c2d3e-0000-4000-8000-000000000001";
const ELSEWHERE = { _claim_names: { groups: "src1" }, _claim_sources: { src1: { endpoint: "https://graph.example.com/" } } };
const KEYCLOAK = {
  groups: ["/kafka/admins"],
  realm_access: { roles: ["operator"] },
  resource_access: { "weir.example.com": { roles: ["reader"] }, account: { roles: ["manage-account"] } },
};

test.each<[title: string, token: Record<string, unknown>, claims: string, names: string[], gap: GroupsGap | undefined]>([
  ["Entra: object ids and roles", { groups: [ID], roles: ["Topics.Read"] }, USUAL, [ID, "Topics.Read"], undefined],
  ["Entra: omitted groups leave the roles", { ...ELSEWHERE, roles: ["a"] }, USUAL, ["a"], "omitted"],
  ["Entra: hasgroups", { hasgroups: true }, USUAL, [], "omitted"],
  ["Entra: omitted groups do not matter if only roles count", { ...ELSEWHERE, hasgroups: true, roles: ["a"] }, "roles", ["a"], undefined],
  ["Keycloak: paths and realm roles, and no client's roles", KEYCLOAK, USUAL, ["/kafka/admins", "operator"], undefined],
  ["Keycloak: the roles of a client with dots", KEYCLOAK, "resource_access.weir.example.com.roles", ["reader"], undefined],
  ["a claim that is a URL", { "https://example.com/groups": ["a"] }, "https://example.com/groups", ["a"], undefined],
  ["a single string is one name", { groups: "Domain Users,x" }, USUAL, ["Domain Users,x"], undefined],
  ["no claim, null and an empty name", { groups: null, roles: [""], realm_access: "x" }, USUAL, [], undefined],
  ["a name counts once", { groups: ["a", "a"], roles: ["a"] }, USUAL, ["a"], undefined],
  ["inherited properties are no claims", { roles: ["a"] }, "constructor,roles.length,__proto__.toString", [], undefined],
  ["an object", { groups: { a: true } }, USUAL, [], "unreadable"],
  ["a number and a list among names", { groups: [7, "a", ["b"]] }, USUAL, ["a"], "unreadable"],
  ["a control character", { groups: ["a\nb", "c"] }, USUAL, ["c"], "unreadable"],
  ["half a surrogate pair", { groups: ["a\ud800", "😀"] }, USUAL, ["😀"], "unreadable"],
  ["a long name", { groups: ["ü".repeat(101), "ü".repeat(100)] }, USUAL, ["ü".repeat(100)], "unreadable"],
])("%s", (_, token, claims, names, gap) => {
  expect(readGroups([token], claims.split(","))).toEqual({ known: names.map((name) => `Group:${name}`), gap });
});

test("groups beyond the limit are unknown", () => {
  const read = (length: number) => readGroups([{ groups: Array.from({ length }, (_, index) => `g${index}`) }], ["groups"]);
  expect(read(MAX_GROUPS).gap).toBeUndefined();
  expect(read(MAX_GROUPS + 1)).toEqual({ known: read(MAX_GROUPS).known, gap: "too-many" });
});
