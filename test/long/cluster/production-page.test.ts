/**
 * The numbered steps of docs/production.md on three hosts and the clients' machine. The first line of each `sh` block says where it runs.
 * Every block is run, and prints what the page says.
 */
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Check } from "../../../src/cli/doctor/doctor-rows.ts";
import type { ZoneCosts } from "../../../src/client/admin/zones/zone-costs.ts";
import { Hosts } from "../../chaos/hosts/hosts.ts";
import {
  addEmptyMachines,
  BROKERS_PER_MACHINE,
  COUNT_SCRAPED,
  NEW_POINT,
  Reader,
  readPath,
  readSteps,
  toPageAddress,
  whyNoReader,
} from "../../conformance/docs/production-reader.ts";
import { readSection } from "../../support/manual.ts";
import { hasTool, repositoryRoot, testIf } from "../../support/tools.ts";

const prometheus = Bun.which("prometheus", { PATH: `${join(repositoryRoot, "build/prometheus/usr/bin")}:${process.env.PATH}` });

/** Each broker has the port that the page opens, and a WAL that survives the loss of its zone. */
async function expectSeveralBrokers(reader: Reader, { all, clients }: Hosts): Promise<void> {
  expect(BROKERS_PER_MACHINE).toBeGreaterThan(1);
  const ports = Array.from({ length: BROKERS_PER_MACHINE }, (_, index) => 9092 + index);
  const rows = all.flatMap(({ zone }, index) =>
    ports.map((port) => `... ${toPageAddress(index)}:${port} ${zone} ... serving device + broker ... zone ...`),
  );
  // The brokers of a machine choose their ids in any order.
  for (const row of rows) await reader.type(clients, "weir cluster brokers", [row]);
  const lines = (await reader.type(clients, "weir cluster brokers")).split("\n").filter((line) => /^BROKER | serving /.test(line));
  expect(lines.filter((line) => line.length > 120)).toEqual([]);
}

/** The brokers know the zone of the admin machine from its address, and its records cross zones through a relay. */
async function expectRelayedClient(reader: Reader, { clients }: Hosts): Promise<void> {
  const output = await reader.type(clients, "weir cluster cost --output json");
  const { zones }: { zones: ZoneCosts } = JSON.parse(output);
  const { laneBytes, produced, fetched } = zones.topics.find(({ name }) => name === "orders")!;
  expect([produced.unknown, fetched.unknown]).toEqual([0, 0]);
  expect(laneBytes).toBeGreaterThan(0);
  for (const { local, crossed, relayed } of [produced, fetched]) expect(local + crossed + relayed).toBeGreaterThan(0);
}

/** What the page does not set is as safe as if it did. */
async function expectSafeDefaults(reader: Reader, { clients }: Hosts): Promise<void> {
  const ofShop = "--command-config shop.properties";
  await reader.type(clients, `! weir topic create salaries ${ofShop}`, ["weir: ... (topic-authorization-failed)"]);
  await reader.type(clients, "! weir topic list --command-property sasl.mechanism=PLAIN", ["weir: ...PLAIN..."]);
  await reader.type(clients, "stat -c %a shop.properties", ["600"]);
  const ports = Array.from({ length: BROKERS_PER_MACHINE }, (_, index) => 9192 + index);
  for (const port of ports) await reader.type(clients, `bash -c ': < /dev/tcp/${toPageAddress(1)}/${port}'`);
}

/** The admin machine runs Prometheus with the page's configuration. */
async function expectScrapedBrokers(reader: Reader, { all, clients }: Hosts, page: string): Promise<void> {
  const configuration = /^```yaml\n(.*?)^```$/ms.exec(page)![1];
  const start = `cp ${join(repositoryRoot, "packaging", "prometheus", "weir-alerts.yaml")} .
echo ${/^password: (\S+)/m.exec(reader.transcript)![1]} > prometheus.password
cat > prometheus.yml <<END
global: { scrape_interval: 5s }
${configuration}END
${prometheus} --config.file=prometheus.yml --storage.tsdb.path=metrics --web.listen-address=127.0.0.1:9090 > prometheus.log 2>&1 &`;
  await reader.type(clients, start);
  await reader.type(clients, COUNT_SCRAPED, [`...,"${all.length * BROKERS_PER_MACHINE}"]...`]);
}

async function expectClosedConsole(reader: Reader, { clients }: Hosts): Promise<void> {
  const get = (path: string, options = ""): Promise<string> =>
    reader.type(clients, `curl -sS --cacert ca.pem ${options} -w '\\n%{http_code}' https://${toPageAddress(1)}:8080${path}`);
  expect(await get("/api/v1/topics", '-u "admin:$(cat admin.password)"')).toMatch(/"orders".*\n200$/s);
  expect(await get("/api/v1/topics")).toEndWith("\n401");
  expect(await get("/metrics")).toEndWith("\n401");
}

/** The application's user may not describe the cluster, so nothing about it can be called `ok`. */
async function expectUnknownWithoutPermission(reader: Reader, { clients }: Hosts): Promise<void> {
  const rows: Check[] = JSON.parse(await reader.type(clients, "! weir cluster checklist --output json --command-config shop.properties"));
  expect(rows.filter(({ verdict }) => verdict !== "unknown")).toEqual([]);
  expect(rows.find(({ check }) => check === "client tls")?.detail).toBe("it needs DESCRIBE on the cluster");
}

testIf(whyNoReader === undefined, whyNoReader ?? "")(
  "four empty machines become a cluster with several brokers on each machine, TLS and a backup that passes the checklist, with the commands of the page",
  async () => {
    const page = readPath();
    const steps = readSteps(page);
    expect(steps.filter(({ script }) => script !== "")).toHaveLength(page.split("```sh").length - 1);
    expect(steps.filter(({ promised }) => promised.length > 0)).toHaveLength(page.split("```text").length - 1);
    expect(page).toContain(`run \`${NEW_POINT}\`, and repeat`);

    // The page's configuration file replaces all settings of the hosts.
    await using hosts = await Hosts.create({ wal: "auto", fastBuckets: true });
    await addEmptyMachines(hosts);

    using reader = new Reader(hosts);
    for (const step of steps) {
      await reader.follow(step);
      if (step.script.startsWith("cat > admin.properties ")) await expectSeveralBrokers(reader, hosts);
      if (step.script.startsWith("weir topic create orders ")) await expectRelayedClient(reader, hosts);
    }
    // The third machine has got all its brokers back.
    await expectSeveralBrokers(reader, hosts);

    expect(readFileSync(join(hosts.clients.diskPath, "journal"), "utf8")).toMatch(/^point 1 of /m);

    const ofDoctor = readSection("production.md", "### Each broker's machine");
    const doctorRows = [...(ofDoctor.split("read the rows")[1] ?? "").matchAll(/`([^`]+)`/g)].map(([, row]) => row);
    expect(doctorRows).toContain("lifecycle rules");
    expect(doctorRows.filter((row) => !new RegExp(`^ *[-\\d]+ +${row} +(?:ok|warning|unknown) `, "m").test(reader.transcript))).toEqual([]);
    if (prometheus !== null) await expectScrapedBrokers(reader, hosts, page);
    await expectSafeDefaults(reader, hosts);
    await expectClosedConsole(reader, hosts);
    await expectUnknownWithoutPermission(reader, hosts);
    if (hasTool("kcat")) await reader.type(hosts.clients, "kcat -F shop.properties -C -t orders -o beginning -e -q | wc -l", ["1600"]);
  },
  1_200_000,
);
