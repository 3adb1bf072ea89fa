/** Real brokers that answer pings and serve nobody, under a steady producer of librdkafka. */
import { expect } from "bun:test";
import { readProducerChanges } from "../../chaos/stored-producers.ts";
import { FakeS3, refusal } from "../../support/fake-s3.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { hasTool, mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, type WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const test = (name: string, run: () => Promise<void>) => testIf(hasWeir && hasTool("kcat"), "needs dist/weir and kcat")(name, run, 150_000);
const WITHIN_MS = 50_000;
const KEYS = 60;

const weir = ({ bootstrap }: WeirProcess, ...args: string[]) => mustRunTool([weirExecutable, ...args, "--bootstrap-server", bootstrap]);

class SteadyProducer implements Disposable {
  rounds = 0;
  readonly #broker: WeirProcess;
  readonly #child: Bun.Subprocess<"pipe", "ignore", "ignore">;
  readonly #timer = setInterval(() => this.#write(), 250);

  constructor(broker: WeirProcess) {
    this.#broker = broker;
    const command = ["kcat", "-P", "-b", broker.bootstrap, "-t", "orders", "-K:", "-X", "enable.idempotence=true"];
    this.#child = Bun.spawn(command, { stdin: "pipe", stdout: "ignore", stderr: "ignore" });
  }

  async expectAllStored(others: readonly WeirProcess[]): Promise<void> {
    clearInterval(this.#timer);
    await this.#child.stdin.end();
    expect(await this.#child.exited).toBe(0);
    const keys = await mustRunTool(["kcat", "-C", "-e", "-q", "-b", this.#broker.bootstrap, "-t", "orders", "-f", "%k\\n"]);
    expect(keys.trim().split("\n")).toHaveLength(this.rounds * KEYS);
    const ports = [this.#broker, ...others].map(({ kafkaPort }) => kafkaPort);
    expect(await readProducerChanges(ports, "orders", 1)).toEqual([]);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.#child.kill();
  }

  #write(): void {
    this.rounds++;
    for (let key = 0; key < KEYS; key++) this.#child.stdin.write(`${key}:${"x".repeat(100)}\n`);
    void this.#child.stdin.flush();
  }
}

async function askReadiness({ httpPort }: WeirProcess): Promise<string> {
  const answer = await fetch(`http://127.0.0.1:${httpPort}/readyz`);
  return `${answer.status} ${await answer.text()}`;
}

test("a broker whose PUTs alone get 403 is not ready, and is taken over", async () => {
  await using s3 = new FakeS3();
  await using cluster = new LocalBrokers();
  const settings = { wal: "s3:", "object.store": `s3://bucket/p?endpoint=${s3.endpoint}&pathStyle=true&region=us-east-1` };
  const keysOf = (id: number) => ({ AWS_ACCESS_KEY_ID: `key${id}`, AWS_SECRET_ACCESS_KEY: "secret", AWS_EC2_METADATA_DISABLED: "true" });
  for (const id of [1, 2, 3]) await cluster.add(id, settings, weirExecutable, keysOf(id));
  await weir(cluster.get(1), "topic", "create", "orders", "--partitions", "6");
  using producer = new SteadyProducer(cluster.get(1));
  s3.intercept = ({ method, headers }) =>
    method === "PUT" && headers.get("authorization")?.includes("Credential=key2/") ? refusal(403, "AccessDenied") : undefined;
  const victim = cluster.get(2);
  await askUntil(
    () => askReadiness(victim),
    (text) => /^503 .*cannot write to the object store.*AccessDenied/s.test(text),
    WITHIN_MS,
  );
  await victim.waitForLog("broker.fenced", WITHIN_MS);
  expect(await victim.waitExit()).toBe(70);
  await producer.expectAllStored([cluster.get(3)]);
});

test("a broker that joins with a closed client port receives no partitions, and says why", async () => {
  await using cluster = await LocalBrokers.start([1, 2]);
  await weir(cluster.get(1), "topic", "create", "orders", "--partitions", "12");
  using producer = new SteadyProducer(cluster.get(1));
  await cluster.add(3, { "advertised.listeners": `PLAINTEXT://127.0.0.1:${getFreePortRun(1)}` });
  const newcomer = cluster.get(3);
  await newcomer.waitForLog("broker.awaits-address", WITHIN_MS);
  await producer.expectAllStored([cluster.get(2)]);
  expect(await newcomer.metrics()).toContain('weir_broker_mark{mark="unproven"} 1');
  expect(await weir(cluster.get(1), "cluster", "brokers")).toMatch(/^ +3 .* 0 +serving .*unproven: clients may not reach/m);
  const { attention } = await cluster.read<{ attention: { code: string }[] }>(1, "/cluster");
  expect(attention.map(({ code }) => code)).toContain("broker-unproven");
});
