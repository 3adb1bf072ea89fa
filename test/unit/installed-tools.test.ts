/** Caches of other people's programs count only if they hold what this checkout pins. */
import { expect, test } from "bun:test";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { KAFKA_VERSION } from "../../src/broker/version.ts";
import { isS3ServerBuilt, whyNoKafkaPeer, whyNoPythonClient } from "../support/installed-tools.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool, repositoryRoot, runTool } from "../support/tools.ts";

const PEER = join(repositoryRoot, "test", "support", "kafka-peer");
const POM = readFileSync(join(PEER, "pom.xml"), "utf8");
const OUTDATED = "other versions than test/support/kafka-peer/pom.xml names";

/** As setup.sh does at its end. */
async function markReady(home: string, pom: string): Promise<void> {
  writeFileSync(join(home, ".ready"), await mustRunTool(["cksum"], { stdin: pom }));
}

test("the tests install the release of Kafka that Weir follows", () => {
  expect(/<kafka.version>([^<]+)/.exec(POM)?.[1]).toBe(KAFKA_VERSION);
});

test("Kafka's tools count only if they were installed from this pom.xml", async () => {
  using home = new TemporaryFolder("kafka-peer");
  expect(whyNoKafkaPeer(home.path)).toContain("not installed");
  await markReady(home.path, POM.replace(/<kafka.version>[^<]+/, "<kafka.version>4.3.1"));
  expect(whyNoKafkaPeer(home.path)).toContain(OUTDATED);
  await markReady(home.path, POM);
  expect(whyNoKafkaPeer(home.path)).toBeUndefined();
});

test("with outdated tools, the conformance tests are skipped with the cause, and the tools refuse to run", async () => {
  using home = new TemporaryFolder("kafka-peer");
  await markReady(home.path, "an earlier pom.xml");
  const environment = { KAFKA_PEER_HOME: home.path };
  const program =
    'import { hasKafkaTools, noKafkaTools } from "./test/conformance/support/clients.ts"; console.log(hasKafkaTools, noKafkaTools);';
  const verdict = await mustRunTool([process.execPath, "-e", program], { environment, cwd: repositoryRoot });
  expect(verdict).toStartWith("false ");
  expect(verdict).toContain(OUTDATED);
  expect((await runTool([join(PEER, "kafka-tool.sh"), "topics", "--version"], { environment })).stderr).toContain(OUTDATED);
});

test("a Python client counts only in the version that CI pins", () => {
  using home = new TemporaryFolder("venv");
  const pinned = /confluent-kafka==([\d.]+)/.exec(readFileSync(join(repositoryRoot, ".ci", "install"), "utf8"))?.[1];
  const install = (folder: string): unknown => mkdirSync(join(home.path, "lib/python3/site-packages", folder), { recursive: true });
  expect(whyNoPythonClient("confluent-kafka", home.path)).toBe(`needs build/venv with confluent-kafka ${pinned} (see .ci/install)`);
  mkdirSync(join(home.path, "bin"));
  writeFileSync(join(home.path, "bin", "python"), "");
  install(`confluent_kafka-${pinned}.dist-info`);
  install("kafka_python-2.0.2.dist-info");
  expect(whyNoPythonClient("confluent-kafka", home.path)).toBeUndefined();
  expect(whyNoPythonClient("kafka-python", home.path)).toContain("and it has 2.0.2");
});

test("an S3 server counts only in the version that its script pins", () => {
  using cache = new TemporaryFolder("s3-servers");
  writeFileSync(join(cache.path, "versitygw-v0.0.1"), "");
  expect(isS3ServerBuilt("versitygw", cache.path)).toBe(false);
  const pinned = /VERSITYGW_VERSION=(\S+)/.exec(readFileSync(join(repositoryRoot, "test/support/s3/start-s3.sh"), "utf8"))?.[1];
  writeFileSync(join(cache.path, `versitygw-${pinned}`), "");
  expect(isS3ServerBuilt("versitygw", cache.path)).toBe(true);
});
