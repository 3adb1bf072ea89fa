/** Notes the peak memory of the hosts' brokers and evacuators, and the longest pause of the brokers' event loops. */
import { readFileSync } from "node:fs";
import { readSamples } from "../../support/metric-samples.ts";
import type { Host } from "../hosts/host.ts";
import type { Hosts } from "../hosts/hosts.ts";

const SAMPLE_MS = 250;

/** By the upper bound of a bucket of the histogram, in seconds, how many pauses were longer than that. */
type Pauses = ReadonlyMap<number, number>;

export class BrokerWatch {
  readonly #hosts: Hosts;
  readonly #neighbours: Host[] = [];
  readonly #timer = setInterval(() => this.#sampleMemory(), SAMPLE_MS);
  #peaks = { broker: 0, evacuator: 0 };
  #pauses = new Map<string, Pauses>();

  constructor(hosts: Hosts) {
    this.#hosts = hosts;
  }

  /** This host runs a second broker, on the next ports. */
  addNeighbour(host: Host): void {
    this.#neighbours.push(host);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async begin(): Promise<void> {
    this.#peaks = { broker: 0, evacuator: 0 };
    this.#pauses = await this.#readPauses();
  }

  /** The figures since `begin`. A pause is known only as a bucket of `weir_event_loop_pause_seconds`. */
  async describe(): Promise<string> {
    const bounds = [...(await this.#readPauses())].map(([broker, pauses]) => {
      const before = this.#pauses.get(broker);
      return [...pauses].find(([bound, count]) => count === (before?.get(bound) ?? 0))?.[0] ?? Number.POSITIVE_INFINITY;
    });
    const { broker, evacuator } = this.#peaks;
    const memory = `peak memory ${broker} MiB${evacuator > 0 ? `, of an evacuator ${evacuator} MiB` : ""}`;
    return `no pause of the event loop above ${1000 * Math.max(...bounds)} ms; ${memory}`;
  }

  /** By the broker's process. */
  async #readPauses(): Promise<Map<string, Pauses>> {
    const places = [...this.#hosts.present.map((host) => ({ host, index: 0 })), ...this.#neighbours.map((host) => ({ host, index: 1 }))];
    const found = new Map<string, Pauses>();
    for (const { host, index } of places) {
      const text = (await host.get("/metrics", index).catch(() => undefined))?.text ?? "";
      const buckets = readSamples(text, "weir_event_loop_pause_seconds_bucket");
      const total = buckets.at(-1)?.value;
      if (total === undefined) continue;
      const pauses = new Map(buckets.slice(0, -1).map(({ labels, value }) => [Number(labels.le), total - value]));
      found.set(index === 0 ? `${host.pid}` : host.name, pauses);
    }
    return found;
  }

  #sampleMemory(): void {
    for (const pid of this.#hosts.present.flatMap((host) => host.listProcesses())) {
      try {
        const kind = readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("evacuate") ? "evacuator" : "broker";
        const mebibytes = Math.round(Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0) / 1024);
        this.#peaks[kind] = Math.max(this.#peaks[kind], mebibytes);
      } catch {
        // The process has just ended.
      }
    }
  }
}
