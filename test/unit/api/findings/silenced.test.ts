import { expect, test } from "bun:test";
import { Silenced } from "../../../../src/api/findings/silenced.ts";
import { findBrokerConfigError } from "../../../../src/config/checks/setting-errors.ts";
import { findSilencesError, SILENCED, tryReadSilence, writeSilence } from "../../../../src/config/findings/silences.ts";
import { splitList } from "../../../../src/config/values.ts";
import type { GroupFindingFields } from "../../../../src/protocol/lag/lag-report.ts";
import type { OpenTransactionFields } from "../../../../src/protocol/open-transaction.ts";
import { fakeConfig } from "../../support/fake-config.ts";
import { Rig } from "../applications/rig.ts";

const STUCK = { kind: "stuck", group: "g", topic: "t", partition: 0, partitions: 1, offset: 0, forMs: 1 } as const;

function silence(...entries: string[]): Silenced {
  const { applications } = new Rig();
  const application = applications.join(null, "shop", "10.0.0.1", 0);
  application.groups.note("g", 0);
  application.transactionalIds.note("tx", 0);
  return new Silenced({ config: { getList: () => entries }, applications });
}

test.each<[string, GroupFindingFields, boolean]>([
  ["group-stuck:group:g", STUCK, true],
  ["group-stuck:group:other", STUCK, false],
  ["group-rebalancing:group:g", STUCK, false],
  ["group-stuck:application:g", STUCK, false],
  ["group-stuck:application:shop", STUCK, true],
  ["group-stuck:application:shop", { ...STUCK, group: "other" }, false],
  ["group-stuck:application:shop", { ...STUCK, clients: [{ clientId: "neighbour", host: "" }] }, false],
  ["group-stuck:application:neighbour", { ...STUCK, clients: [{ clientId: "neighbour", host: "" }] }, true],
])("%s for a group's finding (%#)", (entry, finding, isSilenced) => {
  expect(silence(entry).hasGroupFinding(finding)).toBe(isSilenced);
});

test("a transaction is silenced through the application that uses its id", () => {
  const isSilenced = (transactionalId: string) =>
    silence("transaction-old:application:shop").hasTransaction({ state: "ongoing", transactionalId } as OpenTransactionFields);
  expect([isSilenced("tx"), isSilenced("other")]).toEqual([true, false]);
});

test("an entry that another release has stored does not block changes, and a new wrong one is rejected", () => {
  const forAll = "code-of-later-release:group:g";
  const config = { ...fakeConfig(), getDynamic: (name: string) => ({ own: undefined, forAll: name === SILENCED ? forAll : undefined }) };
  const findError = (value: string) => findBrokerConfigError(config, new Map([[SILENCED, value]]), false);
  expect(findError(`${forAll},group-stuck:group:g`)).toBeUndefined();
  expect(findError(`${forAll},group-stuk:group:g`)).toContain("group-stuk");
});

test("any name is one entry of the list", () => {
  for (const name of ["", " a, b ", "a:group:b", "100%", "zürich\n"]) {
    const given = { code: "group-stuck", scope: "group", name } as const;
    expect(splitList(writeSilence(given)).map(tryReadSilence)).toEqual([given]);
  }
});

test.each([
  ["billing", "neither CODE"],
  ["group-stuck:group:100%", "neither CODE"],
  ["group-stuk:group:g", "no finding has the code"],
  ["topic-uneven:group:g", "not about a group"],
  ["transaction-hanging:application:a", "cannot be silenced"],
])("%s could never match, and is rejected", (entry, error) => {
  expect(findSilencesError(["group-stuck:group:g", entry])).toContain(error);
});
