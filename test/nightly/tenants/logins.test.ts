// Watches: src/security/tenants/member-logins.ts src/broker/wire-security.ts src/console/access/logins.ts src/console/http-authenticator.ts src/console/iceberg/catalog-logins.ts
/** Closing a tenant ends every kind of login of its members, and reopening allows them again. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TestAuthority } from "../../support/certificates.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { basicLogin, passwordOf, SecuredBroker } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const USER = "shop.alice";

testIf(hasWeir, weirMissing)(
  "passwords, cookies, tokens and certificates of a closed tenant are refused",
  async () => {
    using folder = new TemporaryFolder("tenant-logins");
    const authority = new TestAuthority();
    const save = (name: string, text: string): string => {
      writeFileSync(join(folder.path, name), text);
      return join(folder.path, name);
    };
    const issue = (name: string): string => {
      const { key, cert } = authority.issue(name);
      return save(`${name}.pem`, key + cert);
    };
    const [trusted, port] = [save("trusted.pem", authority.cert), getFreePortRun(2)];
    await using broker = await SecuredBroker.start([], {
      listeners: `SASL_PLAINTEXT://127.0.0.1:${port},SSL://127.0.0.1:${port + 1}`,
      "ssl.keystore.location": issue("localhost"),
      "ssl.truststore.location": trusted,
      "ssl.client.auth": "required",
      "ssl.principal.mapping.rules": "RULE:^CN=([^,]*).*$/$1/",
      "delegation.token.secret.key": "0123456789abcdef0123456789abcdef",
    });
    await broker.run(["tenant", "create", "shop", "--admin", USER]);
    await broker.run(["user", "create", USER], { stdin: passwordOf(USER) });
    const [tokenId, hmac] = (await broker.run(["token", "create"], { user: USER })).split("\n")[1]!.split(/ +/);
    const session = await broker.fetch("POST", "/session", { user: USER, password: passwordOf(USER) }, null);
    const cookie = session.headers.get("set-cookie")!.split(";")[0]!;
    const body = new URLSearchParams({ grant_type: "client_credentials", client_id: USER, client_secret: passwordOf(USER) });
    const issued = (await (await fetch(`${broker.url}/iceberg/v1/oauth/tokens`, { method: "POST", body })).json()) as {
      access_token: string;
    };
    const certified = save(
      "ssl.properties",
      `security.protocol=SSL\nssl.keystore.location=${issue(USER)}\nssl.truststore.location=${trusted}\n`,
    );

    const isDone = (work: Promise<unknown>): Promise<boolean> => work.then(() => true).catch(() => false);
    const isServed = async (path: string, headers: Record<string, string>) => (await fetch(broker.url + path, { headers })).status !== 401;
    const logins = {
      scram: () => isDone(broker.run(["topic", "list"], { user: USER })),
      token: () => isDone(broker.run(["topic", "list"], { user: tokenId!, password: hmac! })),
      certificate: () =>
        isDone(
          mustRunTool([weirExecutable, "topic", "list", "--bootstrap-server", `127.0.0.1:${port + 1}`, "--command-config", certified]),
        ),
      basic: () => isServed("/api/v1/topics", { authorization: basicLogin(USER) }),
      cookie: () => isServed("/api/v1/topics", { cookie }),
      registry: () => isServed("/registry/subjects", { authorization: basicLogin(USER) }),
      catalog: () => isServed("/iceberg/v1/namespaces", { authorization: `Bearer ${issued.access_token}` }),
    };
    const listWorking = async (): Promise<string[]> =>
      (await Promise.all(Object.entries(logins).map(async ([name, logIn]) => ((await logIn()) ? [name] : [])))).flat();

    await broker.run(["tenant", "close", "shop"]);
    expect(await listWorking()).toEqual([]);
    expect(await (await broker.fetch("GET", "/topics", undefined, basicLogin(USER))).text()).toContain("the tenant shop is closed");
    await broker.run(["tenant", "reopen", "shop"]);
    expect(await listWorking()).toEqual(Object.keys(logins));
  },
  300_000,
);
