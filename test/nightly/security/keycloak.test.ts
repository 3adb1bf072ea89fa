// Watches: src/security/sasl/signing-keys.ts src/security/sasl/token-checker.ts src/console/sso test/support/keycloak
/** The settings of docs/security.md with a real Keycloak: tokens through a key rotation and an outage, and the console's single sign-on. */
import { afterAll, beforeAll, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { decodeProtectedHeader } from "jose";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { hasKafkaTools, noKafkaTools, runKafkaTool } from "../../conformance/support/clients.ts";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { hasKeycloak, Keycloak, keycloakMissing } from "../../support/keycloak/keycloak.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { readSection } from "../../support/manual.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { TokenCluster } from "../../support/token-cluster.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const TIMEOUT_MS = 900_000;
const SECRET = "the-secret-of-the-clients";
const PASSWORD = "the password of vera";
const consolePort = getFreePortRun(1);
const consoleOrigin = `http://127.0.0.1:${consolePort}`;

const mapper = (protocolMapper: string, config: Record<string, string>) => [
  { name: "for-weir", protocol: "openid-connect", protocolMapper, config: { "access.token.claim": "true", ...config } },
];
const REALM = {
  accessTokenLifespan: 3600,
  ssoSessionIdleTimeout: 3600,
  roles: { realm: [{ name: "developers" }] },
  clients: [
    {
      clientId: "orders",
      secret: SECRET,
      serviceAccountsEnabled: true,
      protocolMappers: mapper("oidc-audience-mapper", { "included.custom.audience": "weir" }),
    },
    { clientId: "payments", secret: SECRET, serviceAccountsEnabled: true },
    { clientId: "weir-console", secret: SECRET, redirectUris: [`${consoleOrigin}/weir/login`] },
  ],
  users: [
    {
      ...{ username: "vera", firstName: "Vera", lastName: "Example", email: "vera@example.com", emailVerified: true, enabled: true },
      credentials: [{ type: "password", value: PASSWORD }],
      realmRoles: ["developers"],
    },
  ],
};

const canRun = hasWeir && hasKeycloak;
const whyNot = hasWeir ? keycloakMissing : weirMissing;
let keycloak: Keycloak;

beforeAll(async () => {
  if (!canRun) return;
  keycloak = new Keycloak(REALM);
  await keycloak.start();
}, TIMEOUT_MS);

afterAll(() => keycloak?.[Symbol.asyncDispose](), 120_000);

/** The blocks of settings in a section of the page, with the address of this Keycloak. */
function readBlocks(heading: string): readonly Record<string, string>[] {
  const section = readSection("security.md", heading).replaceAll(/https:\/\/(?:keycloak|login)\.example\.com/g, keycloak.origin);
  return [...section.matchAll(/^```properties\n([\s\S]*?)^```$/gm)].map(([, text = ""]) =>
    Object.fromEntries([...text.matchAll(/^([^=\n]+)=(.*)$/gm)].map(([, key, value]) => [key, value])),
  );
}

testIf(canRun && canBrowse, canRun ? browserMissing : whyNot)(
  "a user of Keycloak logs in to the console with the permissions of a role, and a logout ends Keycloak's session",
  async () => {
    using folder = new TemporaryFolder("keycloak-console");
    writeFileSync(join(folder.path, "oidc"), SECRET, { mode: 0o600 });
    const [ofPage = {}] = readBlocks("## Single sign-on");
    const settings = {
      ...ofPage,
      "console.url": `${consoleOrigin}/weir/`,
      "console.oidc.client.secret": ofPage["console.oidc.client.secret"]!.replace("/etc/weir/secrets", folder.path),
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": "User:ANONYMOUS",
      "http.passwords.enable": "false",
    };
    await using broker = await WeirProcess.start({ folder: folder.path, httpPort: consolePort, settings });
    const run = (words: string) => mustRunTool([weirExecutable, ...words.split(" "), "--bootstrap-server", broker.bootstrap]);
    for (const topic of ["orders", "salaries"]) await run(`topic create ${topic}`);
    await run("acl grant consumer --user Group:developers --topic-prefix orders --group shop");

    await using browser = await launchBrowser();
    await using tab = await Tab.open(browser, consoleOrigin, { expectedStatuses: [401], otherOrigins: [keycloak.origin] });
    const { page } = tab;
    page.setDefaultTimeout(120_000);
    await page.goto("/weir/topics", { waitUntil: "commit" });
    await page.getByRole("button", { name: "Log in with single sign-on" }).click();
    await page.locator("#username").fill("vera");
    await page.locator("#password").fill(PASSWORD);
    await page.getByRole("button", { name: "Sign In" }).click();
    await page.getByRole("link", { name: "orders" }).waitFor();
    expect(await page.getByRole("table", { name: "Topics" }).getByRole("link").allTextContents()).toEqual(["orders"]);
    await page.getByText("vera@example.com").waitFor();

    await page.getByRole("button", { name: "Log out" }).click();
    await page.getByRole("heading", { name: "You are logged out" }).waitFor();
    await page.goto("/weir/login");
    await page.getByRole("button", { name: "Log in with single sign-on" }).click();
    await page.locator("#password").waitFor();
  },
  TIMEOUT_MS,
);

testIf(canRun && hasKafkaTools, canRun ? noKafkaTools : whyNot)(
  "clients with Keycloak's tokens outlast a key rotation, and restarts of the brokers during an outage",
  async () => {
    const [forBroker = {}, forClient = {}] = readBlocks("### OAUTHBEARER");
    await using cluster = new TokenCluster();
    const start = (id: number) => cluster.start(id, forBroker);
    /** Runs one of Kafka's tools. It asks Keycloak for a token, unless `tokenUrl` names a file. */
    const runJava = (id: number, tool: string, args: string, tokenUrl = forClient["sasl.oauthbearer.token.endpoint.url"]) => {
      const own = { "security.protocol": "SASL_PLAINTEXT", "sasl.oauthbearer.token.endpoint.url": tokenUrl };
      const lines = Object.entries({ ...forClient, ...own }).map(([key, value]) => `${key}=${value?.replace("SECRET", SECRET)}`);
      const file = cluster.writeFile(`${tool}.properties`, lines.join("\n"));
      const jvmOptions = `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${tokenUrl}`;
      return runKafkaTool(tool, ["--bootstrap-server", cluster.get(id).bootstrap, "--command-config", file, ...args.split(" ")], {
        jvmOptions,
      });
    };
    const send = (id: number, value: string, token?: string) => cluster.run(id, ["produce", "orders"], { token, stdin: `${value}\n` });

    for (const id of [1, 2]) await start(id);
    for (const id of [1, 2]) await cluster.waitUntilWhole(id);
    expect(await runJava(1, "topics", "--create --topic orders --partitions 4")).toMatchObject({ exitCode: 0 });
    expect(await cluster.listLeaders("orders")).toEqual([1, 2]);
    await expect(send(1, "never", await keycloak.requestToken("payments", SECRET))).rejects.toThrow("another audience");

    const former = await keycloak.requestToken("orders", SECRET);
    await keycloak.rotateKey();
    const token = await keycloak.requestToken("orders", SECRET);
    expect(decodeProtectedHeader(token).kid).not.toBe(decodeProtectedHeader(former).kid);
    await send(1, "with the new key", token);
    await send(2, "with the former key", former);

    // Broker 1 keeps its keys, and broker 2 starts without any.
    await keycloak.stop();
    expect(await cluster.get(2).stop()).toBe(0);
    await (await start(2)).waitForLog("mark=keyless");
    expect(await cluster.readReadiness(2)).toMatchObject({ status: 503, text: expect.stringContaining("cannot check tokens") });
    await cluster.run(1, ["topic", "create", "invoices", "--partitions", "4"], { token });
    expect([await cluster.listLeaders("orders"), await cluster.listLeaders("invoices")]).toEqual([[1], [1]]);
    await send(1, "during the outage", token);

    // Now no broker has keys.
    expect(await cluster.get(1).stop()).toBe(0);
    await start(1);
    for (const id of [1, 2]) await askUntil(() => cluster.get(id).isReady(""), Boolean);
    await send(1, "with a password");
    const consume = "--topic orders --from-beginning --max-messages 4";
    const consumed = runJava(2, "console-consumer", consume, `file:${cluster.writeFile("java-token", token)}`);
    await Promise.race([cluster.get(2).waitForLog("keys could not be read yet", 120_000), consumed]);
    expect(cluster.get(2).log()).toMatch(/login\.failed.*keys could not be read yet/);

    await keycloak.start();
    const { exitCode, stdout, stderr } = await consumed;
    expect(
      {
        exitCode,
        values: stdout
          .split("\n")
          .filter((line) => /^(?:with|during) /.test(line))
          .sort(),
      },
      stderr,
    ).toEqual({
      exitCode: 0,
      values: ["during the outage", "with a password", "with the former key", "with the new key"],
    });
    for (const id of [1, 2]) await cluster.waitUntilWhole(id);
  },
  TIMEOUT_MS,
);
