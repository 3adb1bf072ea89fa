/** The manual's cluster without disks on three hosts. The first line of each `sh` block says where it runs, and it prints what the page says. */
import { expect, test } from "bun:test";
import type { Host } from "../../chaos/hosts/host.ts";
import { CLUSTER_PREFIX, Hosts, whyNoHosts } from "../../chaos/hosts/hosts.ts";
import { prepareEmptyMachine, whyNoEmptyMachine } from "../../conformance/docs/empty-machine.ts";
import { findBroken } from "../../conformance/docs/tour.ts";
import { readPage, readSection } from "../../support/manual.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";

const MACHINES = ["first", "second", "third"];
const POWER_OFF = "systemctl poweroff --force --force\n";
const BLOCK_TIMEOUT_MS = 300_000;

const portTable = readSection("production.md", "## 1. Machines and buckets");
const setUp = readSection("production.md", "## Three machines in ten commands");
const loss = readPage("../test/long/cluster/machine-loss.md");

interface Step {
  /** Indexes into `MACHINES`. */
  readonly machines: readonly number[];
  readonly script: string;
  readonly promised: readonly string[];
}

function readSteps(text: string): Step[] {
  return [...text.matchAll(/^```sh\n(.*?)\n(.*?)^```\n(?:\n```text\n(.*?)\n```)?/gms)].map(([, place, script = "", output]) => {
    const machines = MACHINES.flatMap((name, index) =>
      place === "# On each machine" || place === `# On the ${name} machine` ? [index] : [],
    );
    if (machines.length === 0) throw new Error(`a block does not say where it runs: ${place}`);
    return { machines, script, promised: output?.split("\n") ?? [] };
  });
}

test("three machines need at most ten commands in all", () => {
  const steps = readSteps(setUp);
  const countCommands = (script: string): number => script.replace(/<<END\n.*?^END$/gms, "").match(/\n|;|&&/g)?.length ?? 0;
  expect(steps).not.toBeEmpty();
  expect(steps.reduce((sum, { machines, script }) => sum + machines.length * countCommands(script), 0)).toBeLessThanOrEqual(10);
});

/** Between brokers, only the ports that the page opens to them are reachable. Responses go to ports from 32768 on. */
async function closeOtherPorts(host: Host, others: readonly Host[]): Promise<void> {
  const ports = [...portTable.matchAll(/^\| (\d+) \|[^|]*all other brokers/gm)].map(([, port]) => port);
  const rules = others.flatMap(({ address }) => [
    ...ports.map((port) => `ip rule add priority 10 to ${address} ipproto tcp dport ${port} lookup main`),
    `ip rule add priority 20 to ${address} ipproto tcp dport 1-32767 prohibit`,
  ]);
  await mustRunTool([...host.wrapper, "sh", "-ec", rules.join("\n")]);
}

const whyNot = whyNoHosts() ?? whyNoEmptyMachine();

testIf(whyNot === undefined, whyNot ?? "")(
  "three empty machines become a cluster that outlives one of them, with the commands of the page",
  async () => {
    // The page's configuration file replaces all settings of the hosts.
    await using hosts = await Hosts.create({ wal: "s3" });
    const machines = await Promise.all(MACHINES.map(() => hosts.add()));
    await Promise.all(machines.map(prepareEmptyMachine));
    for (const host of machines)
      await closeOtherPorts(
        host,
        machines.filter((other) => other !== host),
      );

    const typeOn = (host: Host, script: string) => {
      const typed = script
        .replace("s3://BUCKET/PREFIX?region=eu-central-1", hosts.bucket.urlOf(CLUSTER_PREFIX))
        .replace("broker.rack=zone-a", `broker.rack=${host.zone}`);
      return host.run(["bash", "-e", "-o", "pipefail", "-c", typed], { timeoutMs: BLOCK_TIMEOUT_MS });
    };
    const withPageAddresses = (output: string): string =>
      machines.reduce((text, host, index) => text.replaceAll(`${host.address}:`, `10.0.${index + 1}.10:`), output);

    for (const { machines: indexes, script, promised } of readSteps(setUp + loss)) {
      for (const host of machines.filter((_, index) => indexes.includes(index))) {
        if (script === POWER_OFF) {
          await host.lose();
          continue;
        }
        const { exitCode, stdout, stderr } = await typeOn(host, script);
        const report = `${host.name}:\n${script}${stdout}${stderr}`;
        expect(exitCode, report).toBe(0);
        expect(findBroken(promised, withPageAddresses(stdout)), report).toEqual([]);
      }
    }
    expect(hosts.present).toHaveLength(2);
  },
  300_000,
);
