/**
 * Producers without idempotence time out for a minute. The run counts what is then stored twice, or behind a newer record.
 *
 *   bun test/chaos/timed-out-producers.ts [wal-full frozen quota tenant] [--server weir|kafka] [--seconds 65]
 *
 * Each trouble has a broker of its own, and all run at once. Kafka has only `frozen` and `quota`. The exit code is 1 after a finding.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { FakeS3, refusal } from "../support/fake-s3.ts";
import { python } from "../support/installed-tools.ts";
import { startKafkaPeer } from "../support/kafka-peer.ts";
import { LineProgram } from "../support/line-program.ts";
import { passwordOf, SecuredBroker } from "../support/secured-broker.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool, repositoryRoot } from "../support/tools.ts";
import { WeirProcess } from "../support/weir-process.ts";

export const TROUBLES = ["wal-full", "frozen", "quota", "tenant"] as const;
type Trouble = (typeof TROUBLES)[number];

/** Each producer offers 200 kB a second. */
const RATE = 50_000;
const TOPICS = ["default", "impatient"];
const KAFKA_TOOL = join(repositoryRoot, "test/support/kafka-peer/kafka-tool.sh");

interface Stage {
  readonly settings: Readonly<Record<string, string>>;
  begin(): Promise<unknown> | unknown;
  end(): Promise<unknown> | unknown;
}

export interface Figures {
  readonly name: string;
  readonly records: number;
  readonly lost: number;
  readonly duplicates: number;
  /** Records that are stored behind a newer one. */
  readonly late: number;
  readonly acknowledgedBytes: number;
  readonly readBytes: number;
}

async function openTenant(owner: AsyncDisposableStack): Promise<Stage> {
  const [broker, user] = [owner.use(await SecuredBroker.start()), "shop.sam"];
  await broker.run(["tenant", "create", "shop", "--admin", user, "--connections", "6"]);
  await broker.run(["user", "create", user, "--password-file", "-"], { stdin: passwordOf(user) });
  for (const topic of TOPICS) await broker.run(["topic", "create", `shop.${topic}`, "--partitions", "1"]);
  const login = { "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user };
  const setRate = (rate: string) => broker.run(["tenant", "set", "shop", "--produce-rate", rate]);
  return {
    settings: { "bootstrap.servers": broker.weir.bootstrap, ...login, "sasl.password": passwordOf(user) },
    begin: () => setRate(String(TOPICS.length * RATE)),
    end: () => setRate("1GiB"),
  };
}

async function openStage(trouble: Trouble, server: string, owner: AsyncDisposableStack): Promise<Stage> {
  if (trouble === "tenant") return openTenant(owner);
  const { path } = owner.use(new TemporaryFolder("timed-out"));
  const bucket = owner.use(new FakeS3());
  const startKafka = async () => {
    const { pid, port, stop } = await startKafkaPeer(path, {}, 256);
    owner.defer(async () => void (await stop()));
    return { pid, bootstrap: `127.0.0.1:${port}` };
  };
  const settings = {
    wal: `file:${join(path, "wal")}?size=${trouble === "wal-full" ? 16 : 256}MiB`,
    "object.store": `s3://bucket/weir?region=us-east-1&endpoint=${bucket.endpoint}&pathStyle=true`,
  };
  const environment = { AWS_ACCESS_KEY_ID: "made-up", AWS_SECRET_ACCESS_KEY: "made-up" };
  const { pid, bootstrap } =
    server === "kafka" ? await startKafka() : owner.use(await WeirProcess.start({ folder: path, settings, environment }));
  const alterQuota = (...change: string[]) =>
    mustRunTool([KAFKA_TOOL, "configs", "--bootstrap-server", bootstrap, "--alter", "--client-defaults", ...change]);
  const steps = {
    "wal-full": {
      begin: () => Object.assign(bucket, { intercept: () => refusal(503, "ServiceUnavailable") }),
      end: () => Object.assign(bucket, { intercept: () => undefined }),
    },
    frozen: { begin: () => process.kill(pid, "SIGSTOP"), end: () => process.kill(pid, "SIGCONT") },
    quota: {
      begin: () => alterQuota("--add-config", `producer_byte_rate=${RATE}`),
      end: () => alterQuota("--delete-config", "producer_byte_rate"),
    },
  };
  return { settings: { "bootstrap.servers": bootstrap }, ...steps[trouble] };
}

export async function meetTimeouts(trouble: Trouble, server: string, seconds: number): Promise<readonly Figures[]> {
  await using owner = new AsyncDisposableStack();
  const stage = await openStage(trouble, server, owner);
  const [running, figures] = [Promise.withResolvers<void>(), [] as Figures[]];
  const command = [python, join(import.meta.dir, "python/timed_out_producers.py"), JSON.stringify(stage.settings)];
  const clients = new LineProgram(command, (line) => (line === "running" ? running.resolve() : figures.push(JSON.parse(line))));
  owner.defer(() => clients.kill());
  await Promise.race([running.promise, clients.exited]);
  await stage.begin();
  clients.writeLine("trouble");
  await Bun.sleep(seconds * 1_000);
  clients.writeLine("after");
  await stage.end();
  clients.writeLine("over");
  if ((await clients.exited) !== 0 || figures.length !== TOPICS.length) throw new Error(`the clients have failed: ${clients.errors}`);
  return figures;
}

if (import.meta.main) {
  const options = { server: { type: "string", default: "weir" }, seconds: { type: "string", default: "65" } } as const;
  const { values, positionals } = parseArgs({ allowPositionals: true, options });
  const possible: readonly string[] = values.server === "kafka" ? ["frozen", "quota"] : TROUBLES;
  const unknown = positionals.find((name) => !possible.includes(name));
  if (unknown !== undefined) throw new Error(`no trouble "${unknown}"; there is ${possible.join(", ")}`);
  const seconds = Number(values.seconds);
  const run = async (trouble: string): Promise<void> => {
    for (const { name, records, lost, duplicates, late, ...bytes } of await meetTimeouts(trouble as Trouble, values.server, seconds)) {
      const [acknowledged, read] = [bytes.acknowledgedBytes, bytes.readBytes].map((each) => Math.round(each / seconds / 1_000));
      const rates = `meanwhile ${acknowledged} kB/s acknowledged, ${read} kB/s read`;
      console.log(`${trouble}, ${name}: ${records} records, ${lost} lost, ${duplicates} duplicates, ${late} behind newer ones; ${rates}`);
      if (lost > 0) process.exitCode = 1;
    }
  };
  const outcomes = await Promise.allSettled((positionals.length > 0 ? positionals : possible).map(run));
  for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
}
