/** The executable and the notices of a stand-in metadata service. `test/sim/machines/notices.test.ts` has the cases that take minutes. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { MetadataService } from "../../../support/metadata-service.ts";
import { getFreePortRun } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const TIMEOUT_MS = 300_000;
const VALUES = ["a", "b", "c", "d", "e", "f"];
const withWeir = testIf(hasWeir, weirMissing, test.concurrent);

const askingOf = ({ url }: MetadataService, cloud: string) => ({ cloud, "cloud.metadata.url": url });

async function getPage(port: number, path: string): Promise<[number, string]> {
  const answer = await fetch(`http://127.0.0.1:${port}${path}`, { keepalive: false });
  return [answer.status, await answer.text()];
}

async function produce({ bootstrap }: WeirProcess): Promise<void> {
  await mustRunTool([weirExecutable, "topic", "create", "orders", "--partitions", "6", "--bootstrap-server", bootstrap]);
  await mustRunTool([weirExecutable, "produce", "orders", "--bootstrap-server", bootstrap], { stdin: `${VALUES.join("\n")}\n` });
}

async function consume({ bootstrap }: WeirProcess): Promise<readonly string[]> {
  const options = ["--from", "beginning", "--until-end", "--bootstrap-server", bootstrap];
  return (await mustRunTool([weirExecutable, "consume", "orders", ...options])).trim().split("\n").sort();
}

withWeir(
  "a broker hands its partitions over, and its process is held, also after a restart",
  async () => {
    using folder = new TemporaryFolder("notice");
    await using service = new MetadataService();
    await using unasked = new MetadataService();
    const own = { wal: "s3:", "node.id": "1", ...askingOf(service, "aws") };
    await using first = await WeirProcess.start({ folder: folder.path, settings: own });
    await using second = await WeirProcess.start({
      folder: folder.path,
      settings: { ...own, "node.id": "2", ...askingOf(unasked, "none") },
    });
    await produce(first);
    service.give("spot");
    await first.waitForLog("broker.held");
    expect(await getPage(first.httpPort, "/healthz")).toEqual([200, "ok\n"]);
    expect(await getPage(first.httpPort, "/readyz")).toEqual([503, expect.stringContaining("AWS will terminate this spot instance")]);
    expect(await first.metrics()).toContain('weir_cloud_notice{kind="spot"} 1');
    await expect(KafkaConnection.open(first.kafkaPort)).rejects.toThrow();
    expect(await consume(second)).toEqual(VALUES);
    expect([await first.stop(), first.errorOutput()]).toEqual([0, ""]);

    await using again = WeirProcess.spawn({ folder: folder.path, settings: own });
    await again.waitForLog("broker.held");
    expect(await again.stop()).toBe(0);
    expect(again.log()).not.toContain("broker.started");
    expect(second.log()).not.toContain("takeover.started");
    expect(unasked.requests).toEqual([]);
  },
  TIMEOUT_MS,
);

withWeir(
  "SIGTERM just after the drain of a notice ends the process with code 0",
  async () => {
    using folder = new TemporaryFolder("notice");
    await using service = new MetadataService();
    await using weir = await WeirProcess.start({ folder: folder.path, settings: askingOf(service, "azure") });
    service.give("spot", 5);
    await weir.waitForLog("broker.stopped");
    expect(await weir.stop()).toBe(0);
  },
  TIMEOUT_MS,
);

withWeir(
  "brokers=2: both are held, and a broker with an empty WAL continues from zero",
  async () => {
    using folder = new TemporaryFolder("notice");
    await using service = new MetadataService();
    const port = getFreePortRun(4);
    const settings = { brokers: "2", ...askingOf(service, "aws") };
    await using both = await WeirProcess.start({ folder: folder.path, settings, kafkaPort: port, httpPort: port + 2 });
    const waitForBoth = async (event: string): Promise<void> => {
      while (both.log().split(event).length < 3 && !both.hasExited) await Bun.sleep(10);
    };
    await waitForBoth("broker.started");
    await produce(both);
    service.give("spot", 10);
    await waitForBoth("broker.held");
    const own = { "cluster.brokers": "many", "node.id": "3", wal: `file:${join(folder.path, "third")}?size=64MiB` };
    await using next = await WeirProcess.start({ folder: folder.path, settings: own });
    expect(await consume(next)).toEqual(VALUES);
    expect(await both.stop()).toBe(0);
    expect(both.log()).not.toContain("supervisor.restarts");
  },
  TIMEOUT_MS,
);

withWeir(
  "brokers=2 on Azure: the supervisor reads for both",
  async () => {
    using folder = new TemporaryFolder("notice-azure");
    await using service = new MetadataService();
    service.give("spot");
    const ports = { kafkaPort: getFreePortRun(2), httpPort: getFreePortRun(2) };
    await using weir = WeirProcess.spawn({ folder: folder.path, ...ports, settings: { brokers: "2", ...askingOf(service, "azure") } });
    while (weir.log().split(" cloud.notice ").length < 3) await Bun.sleep(20);
    expect(service.requests.filter((request) => request.endsWith("/name"))).toHaveLength(1);
    expect(await weir.stop()).toBe(0);
  },
  TIMEOUT_MS,
);
