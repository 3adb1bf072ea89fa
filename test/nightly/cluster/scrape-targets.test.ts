// Watches: src/console/scrape-targets.ts src/console/http-server.ts src/metadata/maps/broker-notes.ts
/** Prometheus finds the brokers with the manual's configuration, over HTTPS and with a password. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { TestAuthority } from "../../support/certificates.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const prometheus = Bun.which("prometheus", { PATH: `${join(repositoryRoot, "build/prometheus/usr/bin")}:${process.env.PATH}` });

async function startBroker(folder: string, nodeId: number): Promise<WeirProcess> {
  const [kafkaPort, httpPort] = [getFreePortRun(1), getFreePortRun(1)];
  const settings = {
    "node.id": String(nodeId),
    "broker.rack": `zone-${nodeId}`,
    "cluster.brokers": "many",
    listeners: `SASL_PLAINTEXT://127.0.0.1:${kafkaPort}`,
    "http.listener": `https://127.0.0.1:${httpPort}`,
    wal: `file:wal-${nodeId}?size=64MiB`,
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "super.users": "User:prometheus",
    "ssl.keystore.location": "broker.pem",
  };
  const args = ["--add-scram", "SCRAM-SHA-512=[name=prometheus,password-file=prometheus.password]"];
  const broker = WeirProcess.spawn({ folder, kafkaPort, httpPort, settings, args });
  await broker.waitForLog("console.started");
  return broker;
}

testIf(hasWeir && prometheus !== null, hasWeir ? "needs prometheus (see .ci/install)" : weirMissing)(
  "each broker is scraped once, a killed one stays down after its failover, and a stopped one disappears",
  async () => {
    using folder = new TemporaryFolder("targets");
    await using stack = new AsyncDisposableStack();
    const authority = new TestAuthority();
    const { key, cert } = authority.issue("localhost");
    const files = { "ca.pem": authority.cert, "broker.pem": key + cert, "prometheus.password": "a long password" };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder.path, name), text);
    const brokers: WeirProcess[] = [];
    for (const id of [1, 2, 3, 4]) brokers.push(stack.adopt(await startBroker(folder.path, id), async (each) => void (await each.kill())));
    const url = `https://127.0.0.1:${brokers[0]!.httpPort}/metrics/targets`;
    expect((await fetch(url, { tls: { ca: authority.cert } })).status).toBe(401);

    const page = await Bun.file(join(repositoryRoot, "docs/production.md")).text();
    const job = /^scrape_configs:[^`]+http_sd_configs[^`]+/m
      .exec(page)![0]
      .replace(/.*10\.0\.3\.10.*\n/, "")
      .replace(/10\.0\.(\d)\.10:8080/g, (_, id) => `127.0.0.1:${brokers[id - 1]!.httpPort}`)
      .replaceAll("{ url:", "{ refresh_interval: 1s, url:");
    writeFileSync(join(folder.path, "prometheus.yml"), `global: { scrape_interval: 1s }\n${job}`);
    const address = `127.0.0.1:${getFreePortRun(1)}`;
    const options = ["--config.file=prometheus.yml", "--storage.tsdb.path=data", `--web.listen-address=${address}`, "--log.level=error"];
    stack.use(Bun.spawn([prometheus!, ...options], { cwd: folder.path }));
    const readTargets = async (): Promise<string> => {
      const response = await fetch(`http://${address}/api/v1/targets`).catch(() => undefined);
      if (response?.ok !== true) return "";
      const { data } = (await response.json()) as { data: { activeTargets: { labels: Record<string, string>; health: string }[] } };
      const lines = data.activeTargets.map(({ labels, health }) => `${labels.broker_id} ${labels.rack} ${labels.machine} ${health}`);
      return lines.sort().join(", ");
    };
    const waitFor = (...states: string[]) => {
      const wanted = states.map((state, at) => `${at + 1} zone-${at + 1} 127.0.0.1 ${state}`).join(", ");
      return askUntil(readTargets, (found) => found === wanted, 60_000);
    };
    await waitFor("up", "up", "up", "up");

    await brokers[2]!.kill();
    await brokers[0]!.waitForLog("takeover.done");
    // Prometheus has a list from after the failover once broker 4 is gone from it.
    expect(await brokers[3]!.stop()).toBe(0);
    await waitFor("up", "up", "down");
  },
  300_000,
);
