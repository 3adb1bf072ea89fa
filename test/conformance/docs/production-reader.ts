/**
 * Types the commands for the set-up of docs/production.md on three hosts and the clients' machine.
 *
 * | The page has | The test has |
 * | --- | --- |
 * | addresses, buckets and keys | `toTyped` |
 * | a subnet for each zone | one network, so a zone's subnet is the addresses of its machines |
 * | the default sizes | variables that give each machine at least two brokers, whatever its cores, and WAL files of 1 GiB |
 * | `apt-get`, `scp` and `systemctl` | the stand-ins of `empty-machine.ts` |
 * | a power-off, and a start in the cloud's console | a crash of the host, and a boot with its disk |
 */
import { expect } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { tryReadFile } from "../../../src/base/system/try-read-file.ts";
import { readCoreLimit } from "../../../src/config/memory-limit.ts";
import { BUCKET_ENVIRONMENT } from "../../chaos/hosts/bucket.ts";
import { type Hosts, whyNoHosts } from "../../chaos/hosts/hosts.ts";
import type { Machine } from "../../chaos/hosts/machine.ts";
import { readPage, readSection } from "../../support/manual.ts";
import { hasTool, mustRunTool } from "../../support/tools.ts";
import { addScp, bootInstalledMachine, prepareEmptyMachine, whyNoEmptyMachine } from "./empty-machine.ts";
import { Terminal } from "./terminal.ts";
import { findBroken } from "./tour.ts";

const POWER_OFF = "systemctl poweroff --force --force";
const POWER_ON = "Start the third machine again";
export const NEW_POINT = "systemctl start weir-backup";
/** The page says a minute. A busy machine gets longer. */
const REPEAT_TIMEOUT_MS = 240_000;

export const COUNT_SCRAPED = "curl -sS 127.0.0.1:9090/api/v1/query -d 'query=count(weir_store_available)'";

const CORES = readCoreLimit(tryReadFile, availableParallelism());
const BROKER_CORES = Math.floor(CORES / 2);
export const BROKERS_PER_MACHINE = Math.floor(CORES / BROKER_CORES);

export const toPageAddress = (index: number): string => `10.0.${index + 1}.10`;

export interface Step {
  /** The first line of a block, or the words of an action without a command. */
  readonly place: string;
  readonly script: string;
  readonly promised: readonly string[];
}

/** The numbered steps, with the access keys and the power cut to which steps 2 and 8 link. */
export function readPath(): string {
  const [first, second, last] = readPage("production.md").split(/^## (?:3\. .*|9\. .*|Clients)$/m);
  const [keys, powerCut] = [
    readSection("production.md", "## Without a role"),
    readSection("try-on-your-cloud.md", "## In the production cluster"),
  ];
  return `${first}${keys}\n${second}${powerCut}${last}`;
}

export function readSteps(page: string): Step[] {
  const pattern = new RegExp(`^\`\`\`sh\\n(.*?)\\n(.*?)\\n\`\`\`\\n(?:\\n\`\`\`text\\n(.*?)\\n\`\`\`)?|${POWER_ON}`, "gms");
  return [...page.matchAll(pattern)].map(([action, place = action, script = "", output]) => ({
    place,
    script,
    promised: output?.split("\n") ?? [],
  }));
}

/** What the page tells the reader to type if the output of a block is not yet as promised. Undefined: it must be so at once. */
function findRepetition(script: string): string | undefined {
  if (/^weir cluster\b[^\n]*$/.test(script) || script === COUNT_SCRAPED) return script;
  return script.startsWith("weir restore ") ? `${NEW_POINT}\n${script}` : undefined;
}

/** The person who follows the page. */
export class Reader implements Disposable {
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
      const { exitCode, hasFailed, output } = await terminal.type(this.#toTyped(text));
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

  #toTyped(script: string): string {
    const { all, clients, bucket, fastBuckets } = this.#hosts;
    const [vault] = fastBuckets.values();
    return all
      .reduce((text, { address }, index) => text.replaceAll(toPageAddress(index), address), script)
      .replace(/(zone-\w)=10\.0\.(\d)\.0\/24/g, (_, zone: string, subnet: string) => {
        // The admin machine is in the first subnet.
        const members = subnet === "1" ? [all[0]!, clients] : [all[Number(subnet) - 1]!];
        return members.map(({ address }) => `${zone}=${address}/32`).join(",");
      })
      .replace(/s3:\/\/([A-Z-]+)(\S+?region=us-east-1)/g, (_, name: string, rest: string) => {
        // A server has one bucket under all names, and the checklist notices that.
        const { endpoint } = name === "BACKUP-BUCKET" ? vault! : bucket;
        return `s3://${name.toLowerCase()}${rest}&endpoint=${endpoint}&pathStyle=true`;
      })
      .replace("=KEY-ID", `=${BUCKET_ENVIRONMENT.AWS_ACCESS_KEY_ID}`)
      .replace("=SECRET-KEY", `=${BUCKET_ENVIRONMENT.AWS_SECRET_ACCESS_KEY}`)
      .replace(/^weir doctor /m, `printf '%s\\n' WEIR_BROKER_CORES=${BROKER_CORES} WEIR_WAL_REGION_BYTES=256MiB >> /etc/default/weir\n$&`);
  }

  #readJournals(): string {
    const paths = this.#hosts.all.map(({ diskPath }) => join(diskPath, "journal")).filter(existsSync);
    return paths.map((path) => `${path}:\n${readFileSync(path, "utf8").slice(-3_000)}`).join("\n");
  }
}

/** Adds the three broker machines, and makes them and the admin machine empty. */
export async function addEmptyMachines(hosts: Hosts): Promise<void> {
  const machines = [await hosts.add(), await hosts.add(), await hosts.add(), hosts.clients];
  await Promise.all(machines.map(prepareEmptyMachine));
  // These machines have no role, so the page must give them their keys.
  for (const { wrapper } of machines) await mustRunTool([...wrapper, "rm", "/etc/default/weir"]);
  await addScp(hosts.clients, hosts.all);
}

export const whyNoReader =
  whyNoHosts() ?? whyNoEmptyMachine() ?? (hasTool("openssl") && CORES >= 2 ? undefined : "needs openssl and two cores");
