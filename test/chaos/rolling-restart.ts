/**
 * Rolling restarts of three hosts, as applications with default settings see them (`hosts/applications.ts`). Needs root, Go, Kafka's jars
 * and the Python clients.
 *
 *   bun test/chaos/rolling-restart.ts [--wal s3,peer,mirror-s3] [--node-id without,with] [--pace quick,slow] [--rounds 1]
 *                                     [--override KEY=VALUE]... [--late SECONDS] [--cached-by all|clients] [--logs]
 *
 * A quick restart stops the next broker as soon as the last one is ready. A slow one waits until the balancer has filled it. Both end when
 * every broker has partitions again. A pause is the longest time that a record waits for its acknowledgement or its reader, or that a
 * transaction takes. Pauses are printed, and are never a finding.
 *
 * With --late, brokers advertise names, as the pods of a StatefulSet do. Each returns on a new host, and its old address falls silent. Its
 * name leads to the new one only after so many seconds. With `--cached-by clients`, the brokers resolve it correctly at once.
 *
 * The exit code is 1 if an error reaches an application, a member cannot commit or misses a record, or a broker ends with an error.
 * It is also 1 if a producer raises its epoch or changes its id, or if a transaction is aborted.
 */
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { metadataApi, newMetadataRequest } from "../../src/protocol/messages/metadata.ts";
import { readMachineBusySeconds } from "../bench/process-usage.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { waitUntil } from "./cluster/stage.ts";
import { publishNames } from "./deployment/names.ts";
import { Application, everyJavaClient, franzGo, java, librdkafka } from "./hosts/applications.ts";
import { type Host, KAFKA_PORT, type Settings } from "./hosts/host.ts";
import { Hosts, parseWalKind, plainWalKinds, type WalKind, whyNoHosts } from "./hosts/hosts.ts";
import { listEpochRises, listNewProducerIds, readStoredBatches } from "./stored-producers.ts";

const LIBRARIES = [everyJavaClient, librdkafka, franzGo];
/** With `late`, one broker serves all clients for minutes. */
const LIGHT = { libraries: [java, librdkafka, franzGo], intervalMs: 250 };
const INTERVAL_MS = 100;
const PACES = ["quick", "slow"] as const;
const SETTLED_MS = 2_000;
const NO_RESTART_MS = 3_000;
const NO_RESTART = "no restart";
const CACHERS = ["all", "clients"] as const;
/** Those of the Helm chart. */
const POD_SETTINGS = { "advertised.host": "route", "drain.linger.ms": "10000", "drain.timeout.ms": "45000" };
const WITHIN_MS = 120_000;

export interface RestartOptions {
  readonly wal: WalKind;
  readonly hasNodeId: boolean;
  /** One rolling restart for each. */
  readonly paces: readonly (typeof PACES)[number][];
  readonly settings: Settings;
  readonly late?: { readonly forMs: number; readonly cachedBy: (typeof CACHERS)[number] } | undefined;
  /** Keeps the brokers' logs also when nothing is found. */
  readonly logs: boolean;
  readonly say: (line: string) => void;
}

export interface RestartResult {
  /** "LIBRARY ROLE" -> the longest pause of all restarts, in ms. */
  readonly pauses: ReadonlyMap<string, number>;
  /** The busy share of all cores of the machine during the restarts, from 0 to 1. */
  readonly cpuLoad: number;
  readonly findings: readonly string[];
}

export function whyNoRollingRestart(): string | undefined {
  return whyNoHosts() ?? LIBRARIES.map((library) => library.whyNot()).find((reason) => reason !== undefined);
}

export async function buildApplications(libraries = LIBRARIES): Promise<void> {
  await Promise.all(libraries.map((library) => library.build?.()));
}

class RollingRestart {
  readonly pauses = new Map<string, number>();
  readonly findings: string[] = [];
  readonly #hosts: Hosts;
  readonly #options: RestartOptions;
  readonly #applications: Application[] = [];
  /** With `late`: the number in the name and the node id of each host, which is that of the first host that had the name. */
  readonly #numbers = new Map<Host, number>();
  /** Name -> address, as it is and as the caches have it. */
  readonly #names = { current: new Map<string, string>(), cached: new Map<string, string>() };

  constructor(hosts: Hosts, options: RestartOptions) {
    this.#hosts = hosts;
    this.#options = options;
  }

  get errors(): readonly string[] {
    return [...new Set(this.#applications.flatMap(({ title, errors }) => errors.map((error) => `${title} ${error}`)))];
  }

  async start(): Promise<void> {
    const hosts = await Promise.all([1, 2, 3].map(() => this.#hosts.add()));
    if (this.#options.late !== undefined) for (const host of hosts) this.#name(host, host.member, 0);
    await Promise.all(hosts.map((host) => this.#startBroker(host)));
    const { libraries, intervalMs } = this.#options.late === undefined ? { libraries: LIBRARIES, intervalMs: INTERVAL_MS } : LIGHT;
    for (const library of libraries) {
      const options = { title: library.name, topic: library.name.toLowerCase(), intervalMs };
      this.#applications.push(await Application.start(this.#hosts, library, options));
    }
    await this.#waitWhole();
    await this.#waitWorking();
    await this.#measure(NO_RESTART, () => Bun.sleep(NO_RESTART_MS));
  }

  async restartAll(): Promise<void> {
    for (const pace of this.#options.paces) {
      await this.#measure(pace, async () => {
        for (const host of this.#hosts.present) {
          await host.stop();
          const next = this.#options.late === undefined ? host : await this.#replace(host, this.#options.late.forMs);
          await this.#startBroker(next);
          if (pace === "slow") await this.#waitWhole();
        }
        await this.#waitWhole();
        await Promise.all(this.#applications.map((application) => application.commit()));
      });
    }
  }

  /** Java and franz-go are idempotent by default, and librdkafka is not. `producer-epochs.ts` has its idempotent producers. */
  async checkProducers(): Promise<void> {
    const ports = await Promise.all(this.#hosts.present.map((host) => host.forward()));
    for (const { title, library } of this.#applications.filter(({ library }) => library !== librdkafka)) {
      const written = await readStoredBatches(ports, title.toLowerCase());
      const output = library.writers.length > 1 ? await readStoredBatches(ports, `${title.toLowerCase()}-out`) : [];
      const aborts = output.flat().filter(({ kind }) => kind === "abort").length;
      const found = [...listEpochRises(written), ...listNewProducerIds(written, 1), ...listEpochRises(output)];
      if (aborts > 0) found.push(`${aborts} markers abort transactions`);
      this.findings.push(...found.map((change) => `${title}: ${change}`));
    }
  }

  async #replace(host: Host, lateMs: number): Promise<Host> {
    await host.lose();
    const next = await this.#hosts.add(host.zone);
    this.#name(next, this.#numbers.get(host)!, lateMs);
    return next;
  }

  #name(host: Host, number: number, lateMs: number): void {
    const { current, cached } = this.#names;
    const publish = (names: Map<string, string>): void => {
      names.set(`weir-${number}`, host.address);
      publishNames([this.#hosts.clients], cached);
      publishNames(this.#hosts.present, this.#options.late?.cachedBy === "all" ? cached : current);
    };
    this.#numbers.set(host, number);
    publish(current);
    if (lateMs === 0) publish(cached);
    else setTimeout(() => publish(cached), lateMs).unref();
  }

  get #withinMs(): number {
    return WITHIN_MS + (this.#options.late?.forMs ?? 0);
  }

  async #startBroker(host: Host): Promise<void> {
    const number = this.#numbers.get(host);
    const named = number === undefined ? {} : { "advertised.listeners": `PLAINTEXT://weir-${number}:${KAFKA_PORT}` };
    host.launch({ settings: { ...named, "node.id": this.#options.hasNodeId ? `${number ?? host.member}` : undefined } });
    await host.waitReady(this.#withinMs);
  }

  async #waitWorking(): Promise<void> {
    const nowMs = Date.now();
    await Promise.all(this.#applications.map((application) => application.waitWorking(nowMs)));
  }

  /** The balancer moves partitions in several batches, so the leaders must also have stayed the same for a while. */
  async #waitWhole(): Promise<void> {
    const { present } = this.#hosts;
    using connection = await KafkaConnection.open(await present[0]!.forward());
    let [former, changedMs] = ["", 0];
    const isWhole = async (): Promise<boolean> => {
      const { topics } = await connection.request(metadataApi, 12, newMetadataRequest({ topics: null }));
      const leaders = topics.flatMap(({ isInternal, partitions }) => (isInternal ? [] : partitions.map(({ leaderId }) => leaderId)));
      if (leaders.join() !== former) [former, changedMs] = [leaders.join(), performance.now()];
      return new Set(leaders).size === present.length && performance.now() - changedMs > SETTLED_MS && (await this.#hosts.hasHolders());
    };
    await waitUntil("every broker has partitions, and every mirror a holder", isWhole, { everyMs: 250, limitMs: this.#withinMs });
  }

  async #measure(name: string, work: () => Promise<void>): Promise<void> {
    for (const application of this.#applications) application.begin();
    await work();
    const endMs = Date.now();
    await this.#waitWorking();
    for (const { title, progress, library } of this.#applications) {
      const listed = [...progress].map(([role, { longest }]) => {
        const label = `${title} ${role}`;
        if (name !== NO_RESTART) this.pauses.set(label, Math.max(longest.waitMs, this.pauses.get(label) ?? 0));
        const place = ` (partition ${longest.partition} at ${new Date(longest.madeMs).toISOString().slice(14, -1)})`;
        return `${role} ${longest.waitMs}${this.#options.logs && name !== NO_RESTART ? place : ""}`;
      });
      this.#options.say(`  ${name}, ${title}: ${listed.join(", ")}`);
      const written = [...(progress.get("producer")?.records ?? [])].filter((record) => Number(record.split(" ")[1]) < endMs);
      for (const role of library.members) {
        const missed = written.filter((record) => progress.get(role)?.records.has(record) !== true);
        if (missed.length > 0) this.findings.push(`${title} ${role} has not read ${missed.length} acknowledged records`);
      }
    }
  }
}

export async function runRollingRestart(options: RestartOptions): Promise<RestartResult> {
  const { wal, hasNodeId, say } = options;
  say(`${describeRun(options)}; pauses in ms`);
  await using hosts = await Hosts.create({ wal, settings: { ...(options.late && POD_SETTINGS), ...options.settings } });
  const run = new RollingRestart(hosts, options);
  await run.start();
  const [beganMs, busyBefore] = [performance.now(), readMachineBusySeconds()];
  await run.restartAll().catch((error: unknown) => run.findings.push(`the run broke off: ${error}`));
  const cpuLoad = (readMachineBusySeconds() - busyBefore) / ((performance.now() - beganMs) / 1000) / availableParallelism();
  await run.checkProducers().catch((error: unknown) => run.findings.push(`the logs could not be read: ${error}`));
  const failed = hosts.all.filter(({ exitCodes }) => exitCodes.some((code) => code !== 0));
  const findings = [...run.errors, ...run.findings, ...failed.map(({ name, exitCodes }) => `${name} ended with ${exitCodes.join(", ")}`)];
  for (const finding of findings) say(`  FINDING: ${finding}`);
  if (findings.length > 0 || options.logs) say(`  logs: ${hosts.keepLogs(`rolling-restart-${wal}${hasNodeId ? "-node-id" : ""}`)}`);
  return { pauses: run.pauses, cpuLoad, findings };
}

function describeRun({ wal, hasNodeId }: RestartOptions): string {
  return `${wal} ${hasNodeId ? "with" : "without"} node.id`;
}

function formatTable(results: ReadonlyMap<string, RestartResult>): string {
  const all = [...results.values()];
  const labels = new Set(all.flatMap(({ pauses }) => [...pauses.keys()]));
  const rows = [
    ["Longest pause, ms", ...results.keys()],
    ["---", ...all.map(() => "---")],
    ...[...labels].map((label) => [label, ...all.map(({ pauses }) => pauses.get(label) ?? "-")]),
    ["Machine's CPU", ...all.map(({ cpuLoad }) => `${Math.round(cpuLoad * 100)} %`)],
    ["Findings", ...all.map(({ findings }) => findings.length)],
  ];
  return rows.map((row) => `| ${row.join(" | ")} |`).join("\n");
}

function parseWords<Word extends string>(flag: string, text: string, known: readonly Word[]): readonly Word[] {
  return text.split(",").map((word) => {
    const found = known.find((candidate) => candidate === word);
    if (found === undefined) throw new Error(`--${flag} takes ${known.join(" and ")}, not "${word}"`);
    return found;
  });
}

async function main(): Promise<number> {
  const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
  const { values } = parseArgs({
    options: {
      wal: text(plainWalKinds.join(",")),
      "node-id": text("without,with"),
      pace: text(PACES.join(",")),
      rounds: text("1"),
      override: { type: "string", multiple: true, default: [] },
      late: { type: "string" },
      "cached-by": text("all"),
      logs: { type: "boolean", default: false },
    },
  });
  if (!/^[1-9]\d*$/.test(values.rounds)) throw new Error(`--rounds needs a positive number, not "${values.rounds}"`);
  const paces = Array.from({ length: Number(values.rounds) }).flatMap(() => parseWords("pace", values.pace, PACES));
  const settings = Object.fromEntries(values.override.map((pair) => pair.split(/=(.*)/, 2)));
  if (!/^\d+$/.test(values.late ?? "0")) throw new Error(`--late needs a number of seconds, not "${values.late}"`);
  const cachedBy = parseWords("cached-by", values["cached-by"], CACHERS)[0]!;
  const late = values.late === undefined ? undefined : { forMs: 1_000 * Number(values.late), cachedBy };
  const whyNot = whyNoRollingRestart();
  if (whyNot !== undefined) throw new Error(whyNot);
  await buildApplications(late && LIGHT.libraries);
  const results = new Map<string, RestartResult>();
  for (const wal of values.wal.split(",").map(parseWalKind)) {
    for (const word of parseWords("node-id", values["node-id"], ["without", "with"])) {
      const options = {
        wal,
        hasNodeId: word === "with",
        paces,
        settings,
        late,
        logs: values.logs,
        say: console.log,
      };
      results.set(describeRun(options), await runRollingRestart(options));
    }
  }
  console.log(`\n${formatTable(results)}`);
  return [...results.values()].every(({ findings }) => findings.length === 0) ? 0 : 1;
}

if (import.meta.main) process.exit(await main());
