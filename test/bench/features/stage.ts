/** The cluster of `../features.ts`, and how one of its rows is measured. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FakeS3, type SeenRequest } from "../../support/fake-s3.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { sumSamples } from "../../support/metric-samples.ts";
import { delayByModel, LATENCY_MODELS } from "../../support/s3-latency.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { cleanEnvironment, WeirProcess } from "../../support/weir-process.ts";
import { readCpuSeconds, readPeakResidentBytes, readResidentBytes, resetPeakResident } from "../process-usage.ts";

export interface Row {
  readonly name: string;
  /** The size at scale 1. */
  readonly size: number;
  /** Sets the row up, and returns the work that is measured. That work checks its own result. */
  prepare(stage: Stage, size: number): Promise<() => Promise<unknown>>;
}

export type Figures = Awaited<ReturnType<Stage["measure"]>>;

const KEYS = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", AWS_EC2_METADATA_DISABLED: "true" };
const AUTHORIZER = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS",
  "console.access": "open",
};
const WAIT_MS = 280_000;

export function expectCount(what: string, found: number | string, wanted: number): void {
  if (Number(found) !== wanted) throw new Error(`${found} ${what} instead of ${wanted}`);
}

/** With the decoder and the workers of tables, also those that have ended. */
function readFamilySeconds(pid: number): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ").filter(Boolean).map(Number);
  const [userTicks, systemTicks] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ").slice(13, 15).map(Number);
  return [pid, ...children].reduce((sum, each) => sum + readCpuSeconds(each), (userTicks! + systemTicks!) / 100);
}

/**
 * Holds requests until no further one comes, and then lets all go. With a fixed latency, work that waits for the CPU would count more round
 * trips in a row on a slower machine. No request is held as long as Weir takes to give it up.
 */
function makeRounds(): () => Promise<number> {
  const [QUIET_MS, LONGEST_MS] = [400, 2_500];
  let round: (PromiseWithResolvers<number> & { readonly endMs: number }) | undefined;
  let timer: Timer | undefined;
  const end = (): void => {
    round!.resolve(0);
    round = undefined;
  };
  return () => {
    round ??= { ...Promise.withResolvers<number>(), endMs: performance.now() + LONGEST_MS };
    clearTimeout(timer);
    timer = setTimeout(end, Math.max(0, Math.min(QUIET_MS, round.endMs - performance.now())));
    return round.promise;
  };
}

export class Stage {
  readonly brokers: WeirProcess[] = [];
  readonly folder = new TemporaryFolder("features");
  readonly #executable: string;
  readonly #s3 = new FakeS3(undefined, { hostname: "127.0.0.1", port: 0, latencyMs: 0 });
  readonly #once = new Map<string, Promise<unknown>>();
  readonly #others: WeirProcess[] = [];
  #command = { seconds: 0, bytes: 0 };
  /** The longest chain of requests to the bucket in which each began after the one before had ended. */
  #chain = { length: 0 };
  #isMeasuring = false;

  private constructor(executable: string, isInRounds: boolean) {
    this.#executable = executable;
    const drawMs = delayByModel(this.#s3.objects, LATENCY_MODELS.standard);
    const awaitRound = makeRounds();
    const ends = new WeakMap<SeenRequest, () => void>();
    this.#s3.delayMs = (request) => {
      const [chain, length] = [this.#chain, this.#chain.length + 1];
      // The brokers poll the metadata log all the time.
      const isCounted = !request.key.includes("/meta/");
      if (isCounted) ends.set(request, () => (chain.length = Math.max(chain.length, length)));
      if (!isInRounds) return drawMs(request);
      return isCounted && this.#isMeasuring ? awaitRound() : 0;
    };
    this.#s3.intercept = (request) => {
      this.#s3.requests.length = 0;
      return void ends.get(request)?.();
    };
  }

  /** With `isInRounds`, the bucket responds in rounds, and does not have S3's latency. */
  static async start(executable: string, isInRounds = false): Promise<Stage> {
    const stage = new Stage(executable, isInRounds);
    const shared = { "object.store": stage.urlOf("weir"), "table.store": stage.urlOf("tables"), "cluster.brokers": "many", ...AUTHORIZER };
    writeFileSync(join(stage.folder.path, "cluster.properties"), `object.store=${shared["object.store"]}\nupload.interval.ms=1000\n`);
    try {
      for (const id of [1, 2, 3]) {
        // Rows would otherwise measure the wait for an upload or for the log cleaner. Merging would add its requests to theirs.
        const prompt = { "upload.interval.ms": "1000", "log.cleaner.backoff.ms": "500", "merge.interval.ms": "-1" };
        stage.brokers.push(await stage.startBroker(`${id}`, { ...shared, ...prompt, "node.id": `${id}` }));
      }
    } catch (error) {
      await stage[Symbol.asyncDispose]();
      throw error;
    }
    return stage;
  }

  urlOf(prefix: string): string {
    return `s3://bucket/${prefix}?region=us-east-1&endpoint=${this.#s3.endpoint}&pathStyle=true`;
  }

  /** Without settings, the broker is a cluster of its own. */
  async startBroker(name: string, more: Readonly<Record<string, string>> = {}): Promise<WeirProcess> {
    const folder = join(this.folder.path, name);
    mkdirSync(folder);
    const settings = { "takeover.standby.enable": "false", "group.initial.rebalance.delay.ms": "0", ...more };
    const broker = await WeirProcess.start({ folder, settings, executable: this.#executable, environment: KEYS });
    this.#others.push(broker);
    return broker;
  }

  /** Makes something that several rows need. */
  once<Made>(name: string, make: () => Promise<Made>): Promise<Made> {
    return this.#once.getOrInsertComputed(name, make) as Promise<Made>;
  }

  writeLines(name: string, count: number, makeLine: (index: number) => string): string {
    writeFileSync(join(this.folder.path, name), Array.from({ length: count }, (_, index) => `${makeLine(index)}\n`).join(""));
    return name;
  }

  /** Runs a line of the shell in the stage's folder, and returns its output. `weir` and `kcat` talk to the cluster, `offline` does not. */
  async run(line: string, broker = this.brokers[0]!): Promise<string> {
    const { bootstrap } = broker;
    const commands = `offline() { '${this.#executable}' "$@"; }; weir() { offline "$@" --bootstrap-server ${bootstrap}; }; kcat() { command kcat -b ${bootstrap} "$@"; }`;
    // The peak memory of a direct child would begin at that of this process.
    const child = Bun.spawn(["time", "-f", "\n%M", "bash", "-o", "pipefail", "-ec", `${commands}; ${line}`], {
      cwd: this.folder.path,
      env: { ...cleanEnvironment(), ...KEYS },
      stderr: "pipe",
      timeout: WAIT_MS,
    });
    const [output, errors] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
    if (child.exitCode !== 0) throw new Error(`${line.slice(0, 200)} failed:\n${(output + errors).slice(-2000)}`);
    const [{ cpuTime }, peakBytes] = [child.resourceUsage()!, 1024 * Number(errors.trim().split("\n").at(-1))];
    this.#command = { seconds: this.#command.seconds + Number(cpuTime.total) / 1e6, bytes: Math.max(this.#command.bytes, peakBytes) };
    return output;
  }

  /** Sends a request to the first broker's HTTP listener. With a body, it is a POST. */
  async ask(path: string, body?: unknown, type = "application/json", broker = this.brokers[0]!) {
    const posted = { method: "POST", headers: { "content-type": type }, body: typeof body === "string" ? body : JSON.stringify(body) };
    const response = await fetch(`http://127.0.0.1:${broker.httpPort}${path}`, body === undefined ? {} : posted);
    if (!response.ok) throw new Error(`${path}: ${response.status} ${(await response.text()).slice(0, 2000)}`);
    return JSON.parse(await response.text());
  }

  /** Its partitions are open when this resolves. */
  async createTopic(name: string, partitions: number): Promise<void> {
    await this.ask("/api/v1/topics", { name, partitions });
    await this.run(`weir consume ${name} --until-end`);
  }

  async readMetric(name: string, labels: Readonly<Record<string, string>> = {}): Promise<number> {
    const texts = await Promise.all(this.brokers.map((broker) => broker.metrics()));
    return texts.reduce((sum, text) => sum + sumSamples(text, name, labels), 0);
  }

  until<Answer>(ask: () => Promise<Answer>, isWanted: (answer: Answer) => boolean): Promise<Answer> {
    return askUntil(ask, isWanted, WAIT_MS);
  }

  async awaitUploads(): Promise<void> {
    await this.until(
      async () => (await this.readMetric("weir_upload_waiting_bytes")) + (await this.readMetric("weir_upload_parts")),
      (left) => left === 0,
    );
  }

  async measure(row: Row, scale: number) {
    const size = row.size * scale;
    const work = await row.prepare(this, size);
    await this.awaitUploads();
    const pids = this.brokers.map(({ pid }) => pid);
    const sum = (read: (pid: number) => number): number => pids.reduce((total, pid) => total + read(pid), 0);
    const requestsBefore = await this.readMetric("weir_requests_total");
    for (const pid of pids) resetPeakResident(pid);
    const before = { seconds: sum(readFamilySeconds), bytes: sum(readResidentBytes), ms: performance.now() };
    [this.#command, this.#chain] = [{ seconds: 0, bytes: 0 }, { length: 0 }];
    this.#isMeasuring = true;
    await work().finally(() => (this.#isMeasuring = false));
    return {
      size,
      seconds: (performance.now() - before.ms) / 1000,
      commandSeconds: this.#command.seconds,
      commandBytes: this.#command.bytes,
      brokerSeconds: sum(readFamilySeconds) - before.seconds,
      brokerBytes: Math.max(0, sum(readPeakResidentBytes) - before.bytes),
      roundTrips: this.#chain.length,
      requests: (await this.readMetric("weir_requests_total")) - requestsBefore,
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#others.map((broker) => broker.kill()));
    await this.#s3[Symbol.asyncDispose]();
    this.folder[Symbol.dispose]();
  }
}
