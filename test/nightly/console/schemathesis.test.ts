// Watches: src/console/api test/nightly/console/schemathesis_hooks.py
/** Schemathesis makes requests from the OpenAPI document, valid and invalid, and checks each answer. Its exceptions are in the hooks. */
import { expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CLIENT_ID } from "../../../src/console/users/user-clients.ts";
import { listOperations } from "../../support/api-operations.ts";
import { FakeConnect } from "../../support/fake-connect.ts";
import { schemathesis, whyNoSchemathesis } from "../../support/installed-tools.ts";
import { LinkSource } from "../../support/link-source.ts";
import { passwordOf, ROOT, SecuredBroker } from "../../support/secured-broker.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const whyNot = hasWeir ? whyNoSchemathesis() : weirMissing;
const TIMEOUT_MS = 600_000;
/** For a longer hunt, or for one operation: TEST_SCHEMATHESIS="--seed 7 --max-examples 200". */
const MORE_OPTIONS = process.env.TEST_SCHEMATHESIS?.split(" ") ?? [];

const makeConfig = (cookie: string, spareCookie: string): string => `
# A stream never ends, so only its first event is read.
max-stream-events = 1
headers = { Cookie = "${cookie}" }

[[operations]]
include-operation-id = "logOut"
headers = { Cookie = "${spareCookie}" }

[[operations]]
include-operation-id = "endSingleSignOn"
headers = { Cookie = "${spareCookie}" }
`;

async function prepare(broker: SecuredBroker): Promise<void> {
  await broker.run(["topic", "create", "orders", "--partitions", "2"]);
  await broker.run(["produce", "orders"], { stdin: 'one\n{"two":2}\n' });
  await broker.must("PUT", "/groups/billing/offsets", { offsets: [{ topic: "orders", partition: 0, offset: "0" }] });
  await broker.register("orders-value", "string");
  // Schemathesis sets tiny default quotas. This one goes before all of them.
  const values = { producer_byte_rate: 1e12, consumer_byte_rate: 1e12, request_percentage: 1e6, controller_mutation_rate: 1e6 };
  await broker.must("PUT", "/access/quotas", { entity: { user: ROOT, clientId: CLIENT_ID }, values });
}

async function logIn(broker: SecuredBroker): Promise<string> {
  const { headers } = await broker.fetch("POST", "/session", { user: ROOT, password: passwordOf(ROOT) }, null);
  return headers.getSetCookie()[0]!.split(";")[0]!;
}

testIf(whyNot === undefined, whyNot ?? "")(
  "Schemathesis finds no fault in the API",
  async () => {
    await using connect = new FakeConnect();
    connect.add("orders-sink");
    await using broker = await SecuredBroker.start([], { "offsets.topic.num.partitions": "1", "console.connect.urls": connect.url });
    await using source = await LinkSource.start(["copied"]);
    await prepare(broker);
    await broker.must("POST", "/links", { name: "old", from: source.weir.bootstrap });
    const operations = listOperations(await broker.must("GET", "/openapi.json"));
    // Wrong passwords ban the address for a moment. A cookie is accepted meanwhile, and a password would not be.
    const [cookie, spareCookie] = [await logIn(broker), await logIn(broker)];
    writeFileSync(join(broker.folder.path, "schemathesis.toml"), makeConfig(cookie, spareCookie));
    const options = [
      ...["--url", `${broker.url}/api/v1`, "--max-redirects", "0"],
      ...["--checks", "all", "--seed", "1", "--max-examples", "10", "--generation-database", "none", "--no-shrink"],
      ...["--generation-with-security-parameters", "false", "--request-timeout", "30", "--no-color", ...MORE_OPTIONS],
    ];
    const { exitCode, stdout, stderr } = await runTool([schemathesis, "run", `${broker.url}/api/v1/openapi.json`, ...options], {
      cwd: broker.folder.path,
      environment: {
        SCHEMATHESIS_HOOKS: join(import.meta.dir, "schemathesis_hooks.py"),
        PYTHONDONTWRITEBYTECODE: "1",
        LINK_SOURCE: source.weir.bootstrap,
        NO_PROXY: "127.0.0.1",
      },
      timeoutMs: TIMEOUT_MS - 60_000,
    });
    console.log(exitCode === 0 ? stdout.slice(stdout.lastIndexOf("SUMMARY")) : stdout + stderr);
    expect(broker.weir.log().match(/^.*request\.failed.*$/gm) ?? []).toEqual([]);
    expect(broker.weir.hasExited, broker.weir.logTail()).toBe(false);
    expect(exitCode).toBe(0);
    expect(stdout).not.toMatch(/(Rate limited|Authentication failed): ([3-9]|\d\d)/);
    expect((await fetch(`${broker.url}/api/v1/access`, { headers: { cookie } })).status).toBe(200);
    // Refusals alone would pass too. A few operations need a second broker, a password or dead letters.
    const succeeded = new Set(readFileSync(join(broker.folder.path, "successes"), "utf8").trim().split("\n"));
    expect(succeeded.size).toBeGreaterThan(0.8 * operations.length);
  },
  TIMEOUT_MS,
);
