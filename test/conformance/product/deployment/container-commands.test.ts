/** What the container image relies on: `weir health`, `weir local`, topics at the start, and commands behind a port mapping. */
import { expect } from "bun:test";
import { mkdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { getFreePortRun } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { runTool, testIf } from "../../../support/tools.ts";
import { cleanEnvironment, hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const test = (name: string, body: () => Promise<void>): void => testIf(hasWeir, weirMissing)(name, body, 180_000);
const WAIT = ["--wait", "2min"];

/** A folder stands in for the container's /dev/shm. */
class Container extends TemporaryFolder {
  spawn(settings: Record<string, string>, variables: Record<string, string> = {}): WeirProcess {
    return WeirProcess.spawn({ folder: this.path, settings, environment: { WEIR_STATUS_DIRECTORY: this.path, ...variables } });
  }

  run(args: readonly string[], stdin = "") {
    return runTool([weirExecutable, ...args], { environment: { ...cleanEnvironment(), WEIR_STATUS_DIRECTORY: this.path }, stdin });
  }

  async expectHealthy(): Promise<void> {
    expect(await this.run(["health", ...WAIT])).toMatchObject({ exitCode: 0, stdout: "ok\n" });
  }

  async expectUnhealthy(reason: RegExp): Promise<void> {
    expect(await this.run(["health"])).toMatchObject({ exitCode: 1, stdout: "", stderr: expect.stringMatching(reason) });
  }
}

test("a healthy broker has its topics, commands reach it behind a port mapping, and a restart changes no topic", async () => {
  using container = new Container("container");
  const settings = { "http.listener": "", "advertised.listeners": `PLAINTEXT://127.0.0.1:${getFreePortRun(1)}` };
  await container.expectUnhealthy(/no broker responds/);
  await using first = container.spawn(settings, { KAFKA_CREATE_TOPICS: "orders:3:1,prices:1:3:compact" });
  await container.expectHealthy();
  expect((await container.run(["topic", "list"])).stdout).toMatch(/^orders +3 .* delete\nprices +1 .* compact$/m);
  expect(await container.run(["produce", "orders"], "one\n")).toMatchObject({ exitCode: 0 });
  await first.kill();
  await container.expectUnhealthy(/no broker responds/);

  await using second = container.spawn(settings, { KAFKA_CREATE_TOPICS: "orders:5:1,more:2:1" });
  await container.expectHealthy();
  expect((await container.run(["topic", "list"])).stdout).toMatch(/^more +2 .*\norders +3 /m);
  expect((await container.run(["consume", "orders", "--from", "beginning", "--until-end"])).stdout).toBe("one\n");
  await second.waitForLog("topic.first-differs");
});

test("after wrong entries the broker is ready, but not healthy, also when it is asked over HTTP", async () => {
  using container = new Container("container");
  await using weir = container.spawn({}, { KAFKA_CREATE_TOPICS: "a:six:1,b:1:1:compacted,c/d:1:1,good:1:1" });
  await weir.waitForLog("broker.started");
  const reasons = /"a:six:1" is not .*"b" could not be created: .*compacted.*"c\/d" could not be created/;
  expect(await weir.isReady()).toBe(true);
  await container.expectUnhealthy(reasons);
  const overHttp = await container.run(["health", "--url", `http://127.0.0.1:${weir.httpPort}`]);
  expect(overHttp).toMatchObject({ exitCode: 1, stderr: expect.stringMatching(reasons) });
  expect((await container.run(["topic", "list"])).stdout).toMatch(/^TOPIC.*\ngood .*\n$/);
});

test("several brokers with logins are healthy only while each of them serves", async () => {
  using container = new Container("container");
  const listeners = `SASL_PLAINTEXT://127.0.0.1:${getFreePortRun(2)}`;
  await using weir = container.spawn({ brokers: "2", listeners, "sasl.enabled.mechanisms": "SCRAM-SHA-512", "http.listener": "" });
  await container.expectHealthy();
  // Without its WAL the second broker stops, and cannot start again.
  const path = join(container.path, "wal-2");
  rmSync(path);
  mkdirSync(path);
  await weir.waitForLog("wal.deleted", 120_000);
  await container.expectUnhealthy(/^weir: broker 2\b/);
});

test("another program's HTTP server is not a healthy broker", async () => {
  using container = new Container("container");
  using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("welcome") });
  const result = await container.run(["health", "--url", server.url.href]);
  expect(result).toMatchObject({ exitCode: 1, stderr: expect.stringContaining("does not respond like a broker") });
});

test("topic create --wait outlasts its retries until a broker starts", async () => {
  using container = new Container("container");
  const kafkaPort = getFreePortRun(1);
  const attempt = Promise.withResolvers<void>();
  const reject = (socket: Bun.Socket): void => {
    socket.terminate();
    attempt.resolve();
  };
  const closed = Bun.listen({ hostname: "127.0.0.1", port: kafkaPort, socket: { open: reject, data() {} } });
  const address = ["--bootstrap-server", `127.0.0.1:${kafkaPort}`, "--command-property", "retries=0"];
  const creating = container.run(["topic", "create", "late", ...WAIT, ...address]);
  await attempt.promise;
  closed.stop(true);
  await using _ = await WeirProcess.start({ folder: container.path, kafkaPort });
  expect(await creating).toMatchObject({ exitCode: 0, stdout: "created topic late with 1 partitions\n" });
});

test("weir local creates a small WAL, and an existing one keeps its size", async () => {
  const run = async (folder: string, overrides: readonly string[]): Promise<string> => {
    const settings = [`listeners=PLAINTEXT://127.0.0.1:${getFreePortRun(1)}`, "http.listener=", "ring.capacity.bytes=512MiB", ...overrides];
    const environment = { ...cleanEnvironment(), WEIR_STATUS_DIRECTORY: folder };
    const args = settings.flatMap((setting) => ["--override", setting]);
    await using weir = Bun.spawn([weirExecutable, "local", ...args], { cwd: folder, env: environment });
    expect(await runTool([weirExecutable, "health", ...WAIT], { environment })).toMatchObject({ exitCode: 0 });
    weir.kill();
    const largest = /largestBatchBytes=(\d+)/.exec(await weir.stdout.text())![1];
    return `${statSync(join(folder, "weir-data/wal")).size / 1024 ** 2} MiB, ${largest}`;
  };
  using fresh = new TemporaryFolder("local");
  using used = new TemporaryFolder("local");
  expect(await run(fresh.path, [])).toBe("416 MiB, 104857600");
  await run(used.path, ["wal=file:weir-data/wal?size=512MiB"]);
  expect(await run(used.path, [])).toBe("512 MiB, 104857600");
});
