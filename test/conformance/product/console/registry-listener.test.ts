/** The schema registry's own listener, and the form of refusals on both listeners. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TestAuthority } from "../../../support/certificates.ts";
import { getFreePortRun } from "../../../support/ports.ts";
import { basicLogin, passwordOf } from "../../../support/secured-broker.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
const wal = "file:wal?size=64MiB";
const REGISTER = { method: "POST", body: JSON.stringify({ schema: '"string"' }) };

async function ask(url: string, init: BunFetchRequestInit = {}): Promise<[number, unknown]> {
  const response = await fetch(url, init);
  return [response.status, await response.json()];
}

const refusal = (status: number, errorCode: number, text: string): [number, unknown] => [
  status,
  { error_code: errorCode, message: expect.stringContaining(text) },
];

check("the listener serves only the registry, also while the console is off", async () => {
  using folder = new TemporaryFolder("registry-listener");
  const [port, kafkaPort] = [getFreePortRun(1), getFreePortRun(1)];
  const settings = {
    wal,
    "schema.registry.listener": `127.0.0.1:${port}`,
    "console.access": "off",
    "advertised.listeners": `PLAINTEXT://weir:${kafkaPort}`,
  };
  await using weir = await WeirProcess.start({ folder: folder.path, kafkaPort, settings });
  const url = `http://127.0.0.1:${port}`;
  await weir.waitForLog(`the schema registry at ${url}/ is open`);
  expect(await ask(`${url}/subjects/a%2Fb/versions`, REGISTER)).toMatchObject([200, { id: 1 }]);
  expect(await ask(`${url}/subjects`, { headers: { host: "weir:8081" } })).toEqual([200, ["a/b"]]);
  for (const path of ["/metrics", "/api/v1/topics", "/registry/subjects"]) expect(await ask(url + path)).toEqual(refusal(404, 404, "Not"));
  expect(await ask(url, { headers: { host: "other.example", accept: "text/html" } })).toEqual(refusal(403, 40301, "console.hosts"));
  expect(await ask(url, { headers: { origin: "http://other.example" } })).toEqual(refusal(403, 40301, "other web pages"));
  expect(await ask(url, { method: "POST", body: "x".repeat(3 * 1024 ** 2) })).toEqual(refusal(413, 413, "at most"));
  expect(await ask(`http://127.0.0.1:${weir.httpPort}/registry/subjects`)).toEqual(refusal(403, 40301, "console.access=off"));
  expect(await weir.stop()).toBe(0);
});

check("a fleet with one password starts at once over https, without http.listener", async () => {
  using folder = new TemporaryFolder("registry-listener");
  const [port, authority] = [getFreePortRun(1), new TestAuthority()];
  const { key, cert } = authority.issue("localhost");
  writeFileSync(join(folder.path, "registry.pem"), key + cert);
  writeFileSync(join(folder.path, "app"), passwordOf("app"));
  const settings = {
    wal,
    "http.listener": "",
    "schema.registry.listener": `https://127.0.0.1:${port}`,
    "listener.name.registry.ssl.keystore.location": "registry.pem",
    "console.access": "login",
  };
  const args = ["--add-scram", "SCRAM-SHA-512=[name=app,password-file=app]"];
  await using weir = WeirProcess.spawn({ folder: folder.path, settings, args });
  await weir.waitForLog("registry.listening");
  const url = `https://localhost:${port}/subjects/orders-value/versions`;
  const tls = { ca: authority.cert };
  expect(await ask(url, { tls })).toEqual(refusal(401, 401, "the schema registry needs a login"));
  const headers = { authorization: basicLogin("app") };
  const answers = await Promise.all(Array.from({ length: 200 }, () => ask(url, { ...REGISTER, tls, headers })));
  expect(new Set(answers.map(([status]) => status))).toEqual(new Set([200]));
});

check("a port that both listeners name stops the start", async () => {
  using folder = new TemporaryFolder("registry-listener");
  const httpPort = getFreePortRun(1);
  const settings = { wal, "schema.registry.listener": `127.0.0.1:${httpPort}` };
  await using weir = WeirProcess.spawn({ folder: folder.path, httpPort, settings });
  await weir.waitForLog(`schema.registry.listener=127.0.0.1:${httpPort} cannot be opened`);
  expect(await weir.waitExit()).not.toBe(0);
});

check("a client whose URL lacks /registry is told the right one, and a browser still gets the page of an id", async () => {
  using folder = new TemporaryFolder("registry-listener");
  await using weir = await WeirProcess.start({ folder: folder.path, settings: { wal } });
  const origin = `http://127.0.0.1:${weir.httpPort}`;
  const named = refusal(404, 404, `${origin}/registry`);
  expect(await ask(`${origin}/subjects/s/versions`, REGISTER)).toEqual(named);
  for (const path of ["/subjects", "/schemas/ids/1", "/config"])
    expect(await ask(origin + path, { headers: { accept: "text/html" } })).toEqual(named);
  const page = await fetch(`${origin}/schemas/ids/1`, { headers: { accept: "text/html,application/xhtml+xml" } });
  expect([page.status, page.headers.get("content-type")]).toEqual([200, expect.stringContaining("text/html")]);
});
