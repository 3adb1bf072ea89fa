/**
 * A rolling upgrade. The brokers create the cluster with the previous release. Odd rounds restart them one by one with dist/weir, and even
 * rounds go back. The load continues in each mixed state, and any error at a client is a finding. In each round, one broker is killed instead
 * of drained, so that the other release recovers its WAL.
 *
 * The brokers are in three zones, and the load is in the first. Relays are turned off as docs/upgrade.md says. If the last round is an
 * upgrade, it raises the format, and turns them on.
 */
import { readFileSync, realpathSync } from "node:fs";
import { FORMAT_FEATURE, NEWEST_FORMAT } from "../../../src/metadata/cluster-format.ts";
import type { BrokerReportFields } from "../../../src/protocol/broker-report.ts";
import { wrapInOwnMachine } from "../../support/own-machine.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { mustRunTool } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";
import { parseStoreKind, startStore } from "../../support/weir-store.ts";
import type { ClusterRunParts } from "../cluster.ts";
import { type Cluster, type ClusterOptions, startAll } from "./brokers.ts";
import { type RoundFigures, restart, toStats } from "./scenarios.ts";
import type { Stage } from "./stage.ts";
import { weirBrokersIn } from "./weir-brokers.ts";

interface Executable {
  readonly name: string;
  readonly path: string;
  readonly sha256: string;
}

function readExecutable(name: string, path: string): Executable {
  return { name, path: realpathSync(path), sha256: Bun.SHA256.hash(readFileSync(path), "hex") };
}

const ZONES = ["a", "b", "c"];

function runWeir({ bootstrap }: Cluster, words: string): Promise<string> {
  return mustRunTool([weirExecutable, ...words.split(" "), "--bootstrap-server", bootstrap]);
}

async function turnRelaysOn(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const countRelays = async (): Promise<number[]> =>
    (JSON.parse(await runWeir(cluster, "cluster brokers --output json")) as BrokerReportFields[]).map(({ relays = [] }) => relays.length);
  const raise = `features upgrade ${FORMAT_FEATURE}=${NEWEST_FORMAT}`;
  if (!(await runWeir(cluster, "cluster")).includes(raise))
    stage.findings.push("`weir cluster` does not say that the format can be raised");
  await runWeir(cluster, raise);
  await runWeir(cluster, "config unset broker all zone.relay");
  const otherZones = Math.min(cluster.brokers.length, ZONES.length) - 1;
  await stage.waitUntil("each zone has its relays", async () => (await countRelays()).every((count) => count === otherZones));
  stage.say("the format is raised, and each zone has its relays");
  await stage.rest();
}

export class Upgrade implements ClusterRunParts {
  readonly scenario = {
    about: "rolling upgrade from the previous release, and back",
    forbidsClientErrors: true,
    round: (stage: Stage, round: number) => this.#roll(stage, round),
  };
  readonly #rounds: number;
  readonly #earlier: Executable;
  readonly #current = readExecutable("current", weirExecutable);
  /** By node id. A broker without an entry has not been restarted. */
  readonly #restartedWith = new Map<number, Executable>();

  constructor(earlierPath: string, rounds: number) {
    this.#rounds = rounds;
    this.#earlier = readExecutable("earlier", earlierPath);
    if (this.#earlier.sha256 === this.#current.sha256) throw new Error(`${earlierPath} is the same executable as ${weirExecutable}`);
  }

  readonly start = async (options: ClusterOptions): Promise<Cluster> => {
    const store = await startStore(parseStoreKind(options.store), options.folder);
    const portCount = 2 * options.brokers ** 2;
    const firstPort = getFreePortRun(portCount);
    const ofCurrent = { "zone.relay.ports": `${firstPort}-${firstPort + portCount - 1}` };
    const ownOf = (nodeId: number) => {
      const executable = this.#getExecutable(nodeId);
      const zones = { "broker.rack": ZONES[(nodeId - 1) % ZONES.length]!, "zone.subnets": `${ZONES[0]}=127.0.0.0/8`, "zone.relay": "all" };
      return { executable: executable.path, settings: { ...zones, ...(executable === this.#current && ofCurrent) } };
    };
    const wrapperOf = () => (options.wal === undefined ? [] : wrapInOwnMachine(options.folder));
    const cluster = await startAll(weirBrokersIn(options, { store, hostOf: () => "127.0.0.1", wrapperOf, ownOf }));
    await runWeir(cluster, "config set broker all zone.relay=none").catch(async (error: unknown) => {
      await cluster.stop();
      throw error;
    });
    return cluster;
  };

  #getExecutable(nodeId: number): Executable {
    return this.#restartedWith.get(nodeId) ?? this.#earlier;
  }

  async #roll(stage: Stage, round: number): Promise<RoundFigures> {
    const target = round % 2 === 1 ? this.#current : this.#earlier;
    const killed = stage.cluster.brokers.at(round % stage.cluster.brokers.length);
    stage.say(`to the ${target.name} executable, SHA-256 ${target.sha256}`);
    this.#checkProcesses(stage);
    await stage.clients.begin();
    for (const broker of stage.cluster.brokers) {
      this.#restartedWith.set(broker.nodeId, target);
      await (broker === killed ? broker.kill().then(() => broker.start()) : restart(stage, broker));
      await stage.waitWhole();
      await stage.rest();
      this.#checkProcesses(stage);
    }
    if (round === this.#rounds && target === this.#current) await turnRelaysOn(stage);
    await stage.clients.markFault();
    const { accepted: _, ...figures } = toStats(await stage.waitAccepting());
    return figures;
  }

  /** Asks the kernel which file each broker runs. */
  #checkProcesses(stage: Stage): void {
    const running = stage.cluster.brokers.map(({ nodeId, pid }) => {
      const { name, path } = this.#getExecutable(nodeId);
      const found = realpathSync(`/proc/${pid}/exe`);
      if (found !== path) throw new Error(`broker ${nodeId} runs ${found} instead of ${path}`);
      return `${nodeId} ${name}`;
    });
    stage.say(`executables of the brokers: ${running.join(", ")}`);
  }
}
