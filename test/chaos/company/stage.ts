/** Three hosts with `auto:` and TLS, the company's clients, and the figures and findings of each step. */
import { writeFileSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { TestAuthority } from "../../support/certificates.ts";
import { waitUntil } from "../cluster/stage.ts";
import { type Host, KAFKA_PORT, type Settings } from "../hosts/host.ts";
import { Hosts } from "../hosts/hosts.ts";
import { DISK } from "../hosts/machine.ts";
import { describePauses, listHarms } from "./broker-logs.ts";
import { CompanyClients, type Operation } from "./clients.ts";

export const TOPICS_EACH = 10;
export const PATIENCE = { limitMs: 180_000, everyMs: 500 };
/** For Kafka's tools, on the clients' machine. */
export const TOOL_SETTINGS = `${DISK}/tool.properties`;

export interface CompanyOptions {
  /** Each has ten topics, a group, a transactional producer and at least six connections. */
  readonly applications: number;
  /** The time between two transactions of an application. All other rates follow from it. */
  readonly paceSeconds: number;
  readonly settings?: Settings;
  /** Other programs may starve a broker for a second. A suspicion is then only printed, and a takeover is still a finding. */
  readonly sharesMachine?: boolean;
  say(line: string): void;
}

export class CompanyStage {
  readonly hosts: Hosts;
  readonly options: CompanyOptions;
  readonly clients: CompanyClients;
  /** All brokers. The hosts' load balancer would need much CPU time for so many connections. */
  readonly bootstrap: string;
  readonly findings: string[] = [];
  readonly #readLengths = new Map<Host, number>();

  private constructor(hosts: Hosts, options: CompanyOptions) {
    this.hosts = hosts;
    this.options = options;
    this.bootstrap = hosts.all.map(({ address }) => `${address}:${KAFKA_PORT}`).join();
    this.clients = new CompanyClients(hosts.clients.wrapper, {
      bootstrap: this.bootstrap,
      authority: `${DISK}/authority.pem`,
      applications: options.applications,
      "topics-each": TOPICS_EACH,
      pace: `${options.paceSeconds}s`,
    });
  }

  /** No broker runs yet. */
  static async create(options: CompanyOptions): Promise<CompanyStage> {
    const tls = { listeners: `SSL://:${KAFKA_PORT}`, "ssl.keystore.type": "PEM", "ssl.keystore.location": `${DISK}/broker.pem` };
    const heartbeatMs = String(250 * options.paceSeconds);
    const heartbeats = { "group.consumer.heartbeat.interval.ms": heartbeatMs, "group.consumer.min.heartbeat.interval.ms": heartbeatMs };
    const hosts = await Hosts.create({
      wal: "auto",
      settings: { ...tls, ...heartbeats, ...options.settings },
    });
    const authority = new TestAuthority();
    const { key, cert } = authority.issue("broker");
    for (let count = 0; count < 3; count++) writeFileSync(join((await hosts.add()).diskPath, "broker.pem"), key + cert);
    writeFileSync(join(hosts.clients.diskPath, "authority.pem"), authority.cert);
    const trust = ["ssl.truststore.type=PEM", `ssl.truststore.location=${DISK}/authority.pem`, "ssl.endpoint.identification.algorithm="];
    writeFileSync(join(hosts.clients.diskPath, "tool.properties"), ["security.protocol=SSL", ...trust].join("\n"));
    return new CompanyStage(hosts, options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.clients[Symbol.dispose]();
    await this.hosts[Symbol.asyncDispose]();
  }

  /** A broker's node id is the number of its host. */
  startBroker(host: Host): Promise<void> {
    return host.start({ settings: { "node.id": String(host.member) } });
  }

  /** By host. On a starved machine, a request for the metrics can time out. */
  async countConnections(): Promise<readonly number[]> {
    let counts: number[] = [];
    const read = async (): Promise<boolean> => {
      counts = await Promise.all(this.hosts.all.map((host) => (host.isReady ? host.readMetric("weir_connections") : 0)));
      return true;
    };
    await waitUntil("the brokers have shown their metrics", read, PATIENCE);
    return counts;
  }

  /** Resolves when every application has completed these operations since this call. */
  async awaitApplications(awaited: readonly Operation[] = ["transaction", "offset commit"]): Promise<void> {
    await this.clients.tell("roll-call");
    const haveAll = async (): Promise<boolean> => {
      const { operations } = await this.clients.tell("figures");
      return awaited.every((name) => operations[name]?.clients === this.options.applications);
    };
    await waitUntil("every application works", haveAll, PATIENCE);
  }

  /** What the broker has logged in this step. */
  readLog(host: Host): string[] {
    return host.log().slice(this.#readLengths.get(host)).split("\n");
  }

  /** Prints the step's figures, and notes its findings, also if it fails. */
  async step(name: string, work: () => Promise<void>, killed?: Host): Promise<void> {
    const { say } = this.options;
    const [before, startMs, idleBeforeMs] = [await this.clients.tell("begin"), performance.now(), readIdleMs()];
    say(name);
    try {
      await work();
    } finally {
      const { operations, requests, errors, handshakes, cpuMs } = await this.clients.tell("figures");
      const tookMs = performance.now() - startMs;
      const cores = (ms: number): string => (ms / tookMs).toFixed(2);
      const use = `the clients used ${cores(cpuMs - before.cpuMs)} cores, and ${cores(readIdleMs() - idleBeforeMs)} were idle`;
      say(`  ${Math.round(tookMs / 1000)} s and ${handshakes} TLS handshakes; ${use}`);
      const frequent = Object.entries(requests)
        .sort(([, left], [, right]) => right - left)
        .slice(0, 8);
      say(`  requests a second: ${frequent.map(([api, count]) => `${Math.round((1000 * count) / tookMs)} ${api}`).join(", ")}`);
      for (const [operation, { count, p50Ms, p99Ms, maxMs }] of Object.entries(operations))
        say(`  ${operation}: ${count} times, p50 ${p50Ms} ms, p99 ${p99Ms} ms, at most ${maxMs} ms`);
      for (const error of errors) say(`  failed: ${error}`);
      for (const host of this.hosts.all) this.#judge(name, host, killed);
      say(`  connections: ${(await this.countConnections()).join(" + ")}`);
    }
  }

  #judge(step: string, host: Host, killed: Host | undefined): void {
    const lines = this.readLog(host);
    this.#readLengths.set(host, (this.#readLengths.get(host) ?? 0) + lines.join("\n").length);
    this.options.say(`  broker ${host.member}: ${describePauses(lines)}`);
    for (const harm of listHarms(lines, killed?.member)) {
      this.options.say(`  broker ${host.member} logged ${harm}`);
      const isExcused = this.options.sharesMachine === true && harm.startsWith("suspicion.opened");
      if (!isExcused) this.findings.push(`${step}: broker ${host.member} logged ${harm}`);
    }
  }
}

function readIdleMs(): number {
  return cpus().reduce((sum, { times }) => sum + times.idle, 0);
}
