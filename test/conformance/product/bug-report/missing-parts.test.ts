/** `weir cluster report` when the cluster half works, and what it does with its file. */
import { expect } from "bun:test";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { LocalBrokers } from "../../../support/local-brokers.ts";
import { SecuredBroker } from "../../../support/secured-broker.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const TEST_MS = 300_000;

testIf(hasWeir, weirMissing)(
  "a report is whole in a healthy cluster, never replaces a file, and names a broker that hangs",
  async () => {
    using folder = new TemporaryFolder("report");
    await using cluster = await LocalBrokers.start([1, 2], { "takeover.wait.ms": "600000" });
    await cluster.run(1, ["topic", "create", "orders", "--partitions", "4", "--config", "retention.ms=5000000"]);
    const report = (name: string, ...flags: string[]) =>
      runTool([weirExecutable, "cluster", "report", name, "--bootstrap-server", cluster.get(2).bootstrap, ...flags], { cwd: folder.path });
    const read = (name: string) => readFileSync(join(folder.path, name), "utf8");

    expect(await report("whole.json")).toMatchObject({ exitCode: 0, stderr: "", stdout: expect.stringContaining("Wrote whole.json") });
    const whole = read("whole.json");
    expect(statSync(join(folder.path, "whole.json")).mode & 0o777).toBe(0o600);
    const broker = { machine: { bun: expect.any(String) }, metrics: expect.arrayContaining([expect.stringMatching(/^weir_/)]) };
    expect(JSON.parse(whole)).toMatchObject({
      missing: [],
      topics: { rows: [{ name: "orders", partitions: 4, settings: { "retention.ms": "5000000" } }] },
      brokers: { 1: broker, 2: broker },
    });
    expect(await report("whole.json")).toMatchObject({ exitCode: 2, stderr: expect.stringContaining("(file-exists)") });
    expect(read("whole.json")).toBe(whole);

    // Broker 1 has started first, so it is the controller.
    cluster.get(1).child.kill("SIGSTOP");
    expect(await report("half.json", "--timeout", "6s")).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining("missing: broker 1:"),
    });
    expect(JSON.parse(read("half.json"))).toMatchObject({
      missing: expect.arrayContaining([expect.objectContaining({ part: "broker 1", code: "broker-unreachable" })]),
      topics: { rows: [{ name: "orders" }] },
      brokers: { 1: null, 2: broker },
    });
  },
  TEST_MS,
);

testIf(hasWeir, weirMissing)(
  "a report names the permissions that its user lacks",
  async () => {
    await using broker = await SecuredBroker.start(["alice"]);
    await broker.run(["topic", "create", "hidden-orders"]);
    await broker.run("acl add --allow-principal User:alice --operation describe --cluster".split(" "));
    const file = join(broker.folder.path, "report.json");
    await broker.run(["cluster", "report", file], { user: "alice" });
    const text = readFileSync(file, "utf8");
    const causes = Object.fromEntries(JSON.parse(text).missing.map(({ part, cause }: Record<string, string>) => [part, cause]));
    expect(causes).toMatchObject({
      "broker 1: machine and log": "it needs ALTER on the cluster",
      "broker 1: metrics": "it needs ALTER on the cluster",
      "broker 1: settings": "it needs DESCRIBE_CONFIGS on the cluster",
      "some topics": expect.stringContaining("DESCRIBE on each topic"),
    });
    expect(JSON.parse(text).brokerStates).toMatchObject([{ id: 1, state: "serving" }]);
    expect(text).not.toContain("hidden-orders");
  },
  TEST_MS,
);
