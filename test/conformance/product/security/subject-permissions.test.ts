/** The permissions to subjects on the executable, as the command line and the HTTP API grant them. */
import { expect } from "bun:test";
import { basicLogin, SecuredBroker } from "../../../support/secured-broker.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const MONEY = "acme/money.proto";

testIf(hasWeir, weirMissing)(
  "a producer registers Protobuf imports until its role is revoked, and the command line and the HTTP API take subject: names",
  async () => {
    await using broker = await SecuredBroker.start(["shop"]);
    const acl = (line: string) => broker.run(["acl", ...line.split(" ")]);
    const register = async (subject: string): Promise<number> => {
      const headers = { "content-type": "application/json", authorization: basicLogin("shop") };
      const body = JSON.stringify({ schemaType: "PROTOBUF", schema: 'syntax = "proto3"; message Money {}' });
      const url = `${broker.url}/registry/subjects/${encodeURIComponent(subject)}/versions`;
      return (await fetch(url, { method: "POST", headers, body })).status;
    };
    expect(await register(MONEY)).toBe(403);
    expect(await acl("grant producer --user shop --topic prices")).toContain("WRITE on TOPIC subject:*.proto");
    expect([await register(MONEY), await register("prices-value"), await register("acme.Money")]).toEqual([200, 200, 403]);

    await acl(`add --deny-principal User:* --operation Write --topic subject:${MONEY}`);
    expect(await acl(`list --topic subject:${MONEY}`)).toContain("DENY");
    const allowed = { resource: "TOPIC", name: "subject:acme.", pattern: "PREFIXED", principal: "User:shop", operation: "WRITE" };
    await broker.must("POST", "/access/acls", allowed);
    expect([await register(MONEY), await register("other.proto"), await register("acme.Money")]).toEqual([403, 200, 200]);

    expect(await acl("revoke producer --user shop")).toContain("WRITE on TOPIC subject:*.proto");
    expect(await register("other.proto")).toBe(403);
  },
  300_000,
);
