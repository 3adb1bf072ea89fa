// Watches: src/api/tenants/access-scope.ts src/security/tenants/tenant-acls.ts src/client/admin/roles.ts src/cli/remote/access src/client/admin/acl-requests.ts src/api/tenants/broker-tenant-guard.ts
/** A tenant's administrator gives a new user its permissions with `weir user` and `weir acl`, without an operator. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const TIMEOUT_MS = 120_000;
const PASSWORD = "the-secret";

testIf(hasWeir, weirMissing, test)(
  "an administrator creates a user, grants and revokes roles, and is refused outside",
  async () => {
    using folder = new TemporaryFolder("tenant-administrators");
    writeFileSync(`${folder.path}/password`, PASSWORD);
    const weir = await WeirProcess.start({
      folder: folder.path,
      settings: {
        "authorizer.class.name": STANDARD_AUTHORIZER,
        "super.users": "User:root",
        "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
      },
      args: ["--add-scram", `SCRAM-SHA-512=[name=root,password-file=${folder.path}/password]`],
    });
    const as = (user: string) => {
      const file = `${folder.path}/${user}.properties`;
      const jaas = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${PASSWORD}";`;
      const lines = [`bootstrap.servers=${weir.bootstrap}`, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512"];
      writeFileSync(file, [...lines, `sasl.jaas.config=${jaas}`].join("\n"));
      return async (words: string, exitCode = 0) => {
        const ran = await runTool([weirExecutable, ...words.split(" "), "--command-config", file], {
          stdin: PASSWORD,
          timeoutMs: TIMEOUT_MS,
        });
        expect({ words, ...ran }).toMatchObject({ words, exitCode });
        return ran.stdout + ran.stderr;
      };
    };
    const [root, alice, app] = [as("root"), as("shop.alice"), as("shop.app")];
    try {
      await root("tenant create shop --admin shop.alice");
      await root("user create shop.alice");
      await root("acl grant viewer --user carol");
      await alice("user create shop.app");
      await alice("topic create shop.orders");
      await app("produce shop.orders", 1);
      await alice("acl grant producer --user shop.app --topic *");
      await alice("acl grant viewer --user shop.app");
      await app("produce shop.orders");
      expect(await alice("user list")).toMatch(/^USER.*\nshop\.alice .*\nshop\.app .* producer,viewer\n$/);
      expect(await alice("acl roles")).toMatch(
        /^PRINCIPAL.*\nUser:shop\.app +producer +shop\.\*.*\nUser:shop\.app +viewer +shop\.\* +shop\.\*.*\n$/,
      );

      expect(await alice("user create carol", 1)).toContain("begin with 'shop.'");
      expect(await alice("acl grant producer --user carol --topic shop.orders", 1)).toContain("must both begin with 'shop.'");
      expect(await alice("acl grant admin --user shop.app", 2)).toContain("weir tenant set shop");

      await alice("acl revoke producer --user shop.app --topic *");
      await app("produce shop.orders", 1);
      await alice("acl revoke viewer --user shop.app");
      expect(JSON.parse(await alice("acl list --output json"))).toEqual({ acls: [] });
      await alice("user delete shop.app");
      expect(await root("acl roles")).toContain("User:carol");
    } finally {
      await weir.kill();
    }
  },
  TIMEOUT_MS,
);
