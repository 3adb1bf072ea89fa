/**
 * A rolling upgrade. The brokers create the cluster with the previous release. Odd rounds restart them one by one with dist/weir, and even
 * rounds go back. The load continues in each mixed state, and any error at a client is a finding. In each round, one broker is killed instead
 * of drained, so that the other release recovers its WAL.
 */
import { readFileSync, realpathSync } from "node:fs";
import { wrapInOwnMachine } from "../../support/own-machine.ts";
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

export class Upgrade implements ClusterRunParts {
  readonly scenario = {
    about: "rolling upgrade from the previous release, and back",
    forbidsClientErrors: true,
    round: (stage: Stage, round: number) => this.#roll(stage, round),
  };
  readonly #earlier: Executable;
  readonly #current = readExecutable("current", weirExecutable);
  /** By node id. A broker without an entry has not been restarted. */
  readonly #restartedWith = new Map<number, Executable>();

  constructor(earlierPath: string) {
    this.#earlier = readExecutable("earlier", earlierPath);
    if (this.#earlier.sha256 === this.#current.sha256) throw new Error(`${earlierPath} is the same executable as ${weirExecutable}`);
  }

  readonly start = async (options: ClusterOptions): Promise<Cluster> => {
    const store = await startStore(parseStoreKind(options.store), options.folder);
    const ownOf = (nodeId: number) => ({ executable: this.#getExecutable(nodeId).path });
    const wrapperOf = () => (options.wal === undefined ? [] : wrapInOwnMachine(options.folder));
    return await startAll(weirBrokersIn(options, { store, hostOf: () => "127.0.0.1", wrapperOf, ownOf }));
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
