/**
 * The numbered steps of docs/production.md on three hosts and the clients' machine. The first line of each `sh` block says where it runs.
 * Every block is run, and prints what the page says.
 *
 * | The page has | The test has |
 * | --- | --- |
 * | addresses, zones, buckets, keys, and a WAL of 16 GiB | `toTyped` |
 * | a subnet for each zone | one network, so a zone's subnet is the addresses of its machines |
 * | `broker.cores=2` | a value that gives each machine at least two brokers, whatever its cores |
 * | `apt-get`, `scp` and `systemctl` | the stand-ins of `empty-machine.ts` |
 * | a power-off, and a start in the cloud's console | a crash of the host, and a boot with its disk |
 */
import { expect } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { tryReadFile } from "../../../src/base/system/try-read-file.ts";
import type { Check } from "../../../src/cli/doctor/doctor-rows.ts";
import type { ZoneCosts } from "../../../src/client/admin/zones/zone-costs.ts";
import { readCoreLimit } from "../../../src/config/memory-limit.ts";
import { BUCKET_ENVIRONMENT } from "../../chaos/hosts/bucket.ts";
import { Host } from "../../chaos/hosts/host.ts";
import { Hosts, whyNoHosts } from "../../chaos/hosts/hosts.ts";
import type { Machine } from "../../chaos/hosts/machine.ts";
import { addScp, bootInstalledMachine, prepareEmptyMachine, whyNoEmptyMachine } from "../../conformance/docs/empty-machine.ts";
import { Terminal } from "../../conformance/docs/terminal.ts";
import { findBroken } from "../../conformance/docs/tour.ts";
import { readPage, readSection } from "../../support/manual.ts";
import { hasTool, mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";

const POWER_OFF = "systemctl poweroff --force --force";
const POWER_ON = "Start the third machine again";
const NEW_POINT = "systemctl start weir-backup";
/** The page says a minute. A busy machine gets longer. */
const REPEAT_TIMEOUT_MS = 240_000;

const prometheus = Bun.which("prometheus", { PATH: `${join(repositoryRoot, "build/prometheus/usr/bin")}:${process.env.PATH}` });
const COUNT_SCRAPED = "curl -sS 127.0.0.1:9090/api/v1/query -d 'query=count(weir_store_available)'";

const CORES = readCoreLimit(tryReadFile, availableParallelism());
const BROKER_CORES = Math.floor(CORES / 2);
const BROKERS_PER_MACHINE = Math.floor(CORES / BROKER_CORES);

const toPageAddress = (index: number): string => `10.0.${index + 1}.10`;

interface Step {
  /** The first line of a block, or the words of an action without a command. */
  readonly place: string;
  readonly script: string;
  readonly promised: readonly string[];
}

/** The numbered steps, with the power cut to which step 8 links. */
function readPath(): string {
  const [first, last] = readPage("production.md").split(/^## (?:9\. .*|Clients)$/m);
  return `${first}${readSection("try-on-your-cloud.md", "### In the production cluster")}${last}`;
}

function readSteps(page: string): Step[] {
  const pattern = new RegExp(`^\`\`\`sh\\n(.*?)\\n(.*?)\\n\`\`\`\\n(?:\\n\`\`\`text\\n(.*?)\\n\`\`\`)?|${POWER_ON}`, "gms");
  return [...page.matchAll(pattern)].map(([action, place = action, script = "", output]) => ({
    place,
    script,
    promised: output?.split("\n") ?? [],
  }));
}

/** What the page tells the reader to type if the output of a block is not yet as promised. Undefined: it must be so at once. */
function findRepetition(script: string): string | undefined {
  if (/^weir cluster [^\n]*$/.test(script) || script === COUNT_SCRAPED) return script;
  return script.startsWith("weir restore ") ? `${NEW_POINT}\n${script}` : undefined;
}

/** The person who follows the page. */
class Reader implements Disposable {
  /** All that the commands have printed. */
  transcript = "";
  readonly #hosts: Hosts;
  readonly #terminals = new Map<Machine, Terminal>();

  constructor(hosts: Hosts) {
    this.#hosts = hosts;
  }

  [Symbol.dispose](): void {
    for (const terminal of this.#terminals.values()) terminal[Symbol.dispose]();
  }

  async follow({ place, script, promised }: Step): Promise<void> {
    const { all, clients } = this.#hosts;
    const third = all[2]!;
    switch (place) {
      case "# On all four machines":
        await Promise.all([...all, clients].map((machine) => this.type(machine, script, promised)));
        return;
      case "# On each broker machine":
        for (const host of all) await this.type(host, script, promised);
        return;
      case "# On the admin machine":
        await this.type(clients, script, promised);
        return;
      case "# On the third broker machine":
        expect(script).toBe(POWER_OFF);
        this.#terminals.get(third)?.[Symbol.dispose]();
        this.#terminals.delete(third);
        return await third.crash();
      case POWER_ON:
        await bootInstalledMachine(third);
        await this.type(third, "systemctl start weir");
        return;
      default:
        throw new Error(`a block does not say where it runs: ${place}`);
    }
  }

  /** Resolves with the output. Throws if a command fails, or a promised line is missing. */
  async type(machine: Machine, script: string, promised: readonly string[] = []): Promise<string> {
    const terminal = this.#terminals.getOrInsertComputed(machine, () => new Terminal(machine));
    const repetition = findRepetition(script);
    const deadline = performance.now() + REPEAT_TIMEOUT_MS;
    for (let text = script; ; text = repetition) {
      const { exitCode, hasFailed, output } = await terminal.type(this.#toTyped(text, machine));
      this.transcript += `\n${machine.name}$ ${text}\n${output}`;
      const shown = this.#hosts.all.reduce((all, { address }, index) => all.replaceAll(`${address}:`, `${toPageAddress(index)}:`), output);
      const broken = findBroken(promised, shown);
      if (exitCode === 0 && !hasFailed && broken.length === 0) return output;
      if (repetition === undefined || performance.now() >= deadline)
        throw new Error(
          `exit code ${exitCode}, missing lines ${JSON.stringify(broken)}, after:${this.transcript}\n${this.#readJournals()}`,
        );
      await Bun.sleep(1_000);
    }
  }

  #toTyped(script: string, machine: Machine): string {
    const { all, clients, bucket, fastBuckets } = this.#hosts;
    const [vault] = fastBuckets.values();
    return all
      .reduce((text, { address }, index) => text.replaceAll(toPageAddress(index), address), script)
      .replace(/(zone-\w)=10\.0\.(\d)\.0\/24/g, (_, zone: string, subnet: string) => {
        // The admin machine is in the first subnet.
        const members = subnet === "1" ? [all[0]!, clients] : [all[Number(subnet) - 1]!];
        return members.map(({ address }) => `${zone}=${address}/32`).join(",");
      })
      .replace(/s3:\/\/([A-Z-]+)(\S+region=us-east-1)/g, (_, name: string, rest: string) => {
        // A server has one bucket under all names, and the checklist notices that.
        const { endpoint } = name === "BACKUP-BUCKET" ? vault! : bucket;
        return `s3://${name.toLowerCase()}${rest}&endpoint=${endpoint}&pathStyle=true`;
      })
      .replace("=KEY-ID", `=${BUCKET_ENVIRONMENT.AWS_ACCESS_KEY_ID}`)
      .replace("=SECRET-KEY", `=${BUCKET_ENVIRONMENT.AWS_SECRET_ACCESS_KEY}`)
      .replace("broker.rack=zone-a", `broker.rack=${machine instanceof Host ? machine.zone : ""}`)
      .replace("broker.cores=2", `broker.cores=${BROKER_CORES}`)
      .replace("size=16GiB", "size=1GiB");
  }

  #readJournals(): string {
    const paths = this.#hosts.all.map(({ diskPath }) => join(diskPath, "journal")).filter(existsSync);
    return paths.map((path) => `${path}:\n${readFileSync(path, "utf8").slice(-3_000)}`).join("\n");
  }
}

/** Each broker has the port that the page opens, and a WAL that survives the loss of its zone. */
async function expectSeveralBrokers(reader: Reader, { all, clients }: Hosts): Promise<void> {
  expect(BROKERS_PER_MACHINE).toBeGreaterThan(1);
  const ports = Array.from({ length: BROKERS_PER_MACHINE }, (_, index) => 9092 + index);
  const rows = all.flatMap(({ zone }, index) =>
    ports.map((port) => `... ${toPageAddress(index)}:${port} ${zone} ... serving ... on broker ... zone ...`),
  );
  // The brokers of a machine choose their ids in any order.
  for (const row of rows) await reader.type(clients, "weir cluster brokers --command-config admin.properties", [row]);
}

/** The brokers know the zone of the admin machine from its address, and its records cross zones through a relay. */
async function expectRelayedClient(reader: Reader, { clients }: Hosts): Promise<void> {
  const output = await reader.type(clients, "weir cluster cost --output json --command-config admin.properties");
  const { zones }: { zones: ZoneCosts } = JSON.parse(output);
  const { laneBytes, produced, fetched } = zones.topics.find(({ name }) => name === "orders")!;
  expect([produced.unknown, fetched.unknown]).toEqual([0, 0]);
  expect(laneBytes).toBeGreaterThan(0);
  for (const { local, crossed, relayed } of [produced, fetched]) expect(local + crossed + relayed).toBeGreaterThan(0);
}

/** The admin machine runs Prometheus with the page's configuration. */
async function expectScrapedBrokers(reader: Reader, { all, clients }: Hosts, page: string): Promise<void> {
  const configuration = /^```yaml\n(.*?)^```$/ms.exec(page)![1];
  const start = `cp ${join(repositoryRoot, "packaging", "prometheus", "weir-alerts.yaml")} .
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

const whyNot = whyNoHosts() ?? whyNoEmptyMachine() ?? (hasTool("openssl") && CORES >= 2 ? undefined : "needs openssl and two cores");

testIf(whyNot === undefined, whyNot ?? "")(
  "four empty machines become a cluster with several brokers on each machine, TLS and a backup that passes the checklist, with the commands of the page",
  async () => {
    const page = readPath();
    const steps = readSteps(page);
    expect(steps.filter(({ script }) => script !== "")).toHaveLength(page.split("```sh").length - 1);
    expect(steps.filter(({ promised }) => promised.length > 0)).toHaveLength(page.split("```text").length - 1);
    expect(page).toContain(`run \`${NEW_POINT}\`, and repeat`);

    // The page's configuration file replaces all settings of the hosts.
    await using hosts = await Hosts.create({ wal: "auto", fastBuckets: true });
    const machines = [await hosts.add(), await hosts.add(), await hosts.add(), hosts.clients];
    await Promise.all(machines.map(prepareEmptyMachine));
    // These machines have no role, so the page must give them their keys.
    for (const { wrapper } of machines) await mustRunTool([...wrapper, "rm", "/etc/default/weir"]);
    await addScp(hosts.clients, hosts.all);

    using reader = new Reader(hosts);
    for (const step of steps) {
      await reader.follow(step);
      if (step.script.startsWith("weir cluster brokers ")) await expectSeveralBrokers(reader, hosts);
      if (step.script.startsWith("weir cluster cost ")) await expectRelayedClient(reader, hosts);
    }
    // The third machine has got all its brokers back.
    await expectSeveralBrokers(reader, hosts);

    const warning = /It warns that `([^`]+)`/.exec(page)![1]!;
    expect(readFileSync(join(hosts.clients.diskPath, "journal"), "utf8")).toContain(warning);

    const ofDoctor = readSection("production.md", "### Each broker's machine");
    const doctorRows = [...(ofDoctor.split("read the rows")[1] ?? "").matchAll(/`([^`]+)`/g)].map(([, row]) => row);
    expect(doctorRows).toContain("lifecycle rules");
    expect(doctorRows.filter((row) => !new RegExp(`^ *[-\\d]+ +${row} +(?:ok|warning|unknown) `, "m").test(reader.transcript))).toEqual([]);
    if (prometheus !== null) await expectScrapedBrokers(reader, hosts, page);
    await expectClosedConsole(reader, hosts);
    await expectUnknownWithoutPermission(reader, hosts);
    if (hasTool("kcat")) await reader.type(hosts.clients, "kcat -F shop.properties -C -t orders -o beginning -e -q | wc -l", ["1600"]);
  },
  1_200_000,
);
