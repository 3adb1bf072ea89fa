/** The executable before a bucket that has lost objects, holds another cluster, has another time, or breaks its word. */
import { afterEach, beforeEach, expect } from "bun:test";
import { FakeS3, type SeenRequest } from "../../../support/fake-s3.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { createTopicRaw, listOffset, produceBatch } from "../../../support/raw-client.ts";
import { encodeBatch } from "../../../support/record-batch.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { runTool, testIf } from "../../../support/tools.ts";
import { cleanEnvironment, hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const test = testIf(hasWeir, weirMissing);
const KEYS = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", AWS_EC2_METADATA_DISABLED: "true" };
const TIMEOUT_MS = 300_000;
const DAY_MS = 86_400_000;

let s3: FakeS3;
let folder: TemporaryFolder;
beforeEach(() => {
  s3 = new FakeS3();
  folder = new TemporaryFolder("trusted-bucket");
});
afterEach(async () => {
  await s3[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

const getPlaces = (wal: string) => ({
  "object.store": `s3://bucket/p?endpoint=${s3.endpoint}&pathStyle=true&region=us-east-1`,
  wal: `file:${folder.path}/${wal}?size=256MiB`,
});

/** `wal` names the WAL's file. Rejects with the log if the broker does not start. */
function start(wal: string, environment: Record<string, string> = {}, settings: Record<string, string> = {}): Promise<WeirProcess> {
  return WeirProcess.start({ folder: folder.path, settings: { ...getPlaces(wal), ...settings }, environment: { ...KEYS, ...environment } });
}

/** Starts and stops a broker. Answers its log, also that of a refusal. */
async function tryStart(wal: string, environment: Record<string, string> = {}, settings: Record<string, string> = {}): Promise<string> {
  const weir = await start(wal, environment, settings).catch(String);
  if (typeof weir === "string") return weir;
  await weir.stop();
  return weir.log();
}

function runVerb(args: readonly string[], environment: Record<string, string>) {
  const overrides = Object.entries(getPlaces("unused")).flatMap(([key, value]) => ["--override", `${key}=${value}`]);
  return runTool([weirExecutable, ...args, ...overrides], { environment: { ...cleanEnvironment(), ...KEYS, ...environment } });
}

async function listDoctorsFailures(environment: Record<string, string> = {}): Promise<string[]> {
  const { stdout } = await runVerb(["doctor", "--output", "json"], environment);
  const rows: { check: string; verdict: string }[] = JSON.parse(stdout);
  return rows.filter(({ verdict }) => verdict === "failed").map(({ check }) => check);
}

test(
  "without weir.cluster no second cluster is founded, and the advised setting brings the first one back",
  async () => {
    const clusterId = /clusterId\W+?([\w-]{22})/.exec(await tryStart("first"))![1]!;
    s3.objects.delete("p/weir.cluster");
    const refusal = await tryStart("second");
    expect(refusal).toContain(`has objects of the cluster ${clusterId}, but weir.cluster is gone`);
    expect(refusal).toContain(`cluster.id=${clusterId}`);
    expect([...s3.objects.keys()].filter((key) => !key.startsWith(`p/${clusterId}/`))).toEqual([]);
    expect(await listDoctorsFailures()).toContain("bucket");
    expect(await tryStart("second", { WEIR_CLUSTER_ID: clusterId })).toMatch(
      new RegExp(`object-restored.*broker.started.*${clusterId}`, "s"),
    );
  },
  TIMEOUT_MS,
);

test(
  "a broker with another CLUSTER_ID is refused, and one without an id is not",
  async () => {
    expect(await tryStart("first", { CLUSTER_ID: "production" })).toContain("broker.started");
    for (const wal of ["first", "second"]) {
      expect(await tryStart(wal, { CLUSTER_ID: "staging" })).toMatch(/is "staging", and .* holds the cluster of "production"/);
    }
    expect(await listDoctorsFailures({ CLUSTER_ID: "staging" })).toContain("cluster.id");
    for (const verb of [["restore"], ["wal", "abandon", "A".repeat(22)]]) {
      expect((await runVerb(verb, { CLUSTER_ID: "staging" })).stderr).toContain('holds the cluster of "production"');
      expect((await runVerb(verb, { CLUSTER_ID: "production" })).stderr).not.toContain("holds the cluster of");
    }
    expect(await tryStart("first")).toContain("broker.started");
  },
  TIMEOUT_MS,
);

test(
  "a cluster that has run without a recorded id starts with any, and then refuses only strangers",
  async () => {
    await tryStart("first");
    expect(await tryStart("first", { CLUSTER_ID: "one" })).toContain("broker.started");
    expect(await tryStart("first", { CLUSTER_ID: "two" })).toMatch(/has been a member before.*broker.started/s);
    expect(await tryStart("second", { CLUSTER_ID: "two" })).toContain('holds the cluster of "one"');
  },
  TIMEOUT_MS,
);

test(
  "in such a cluster a broker without a device starts again after a clean stop, whatever its id",
  async () => {
    const settings = { wal: "s3:" };
    expect(await tryStart("unused", {}, settings)).toContain("broker.started");
    expect(await tryStart("unused", { CLUSTER_ID: "one" }, settings)).toContain("broker.started");
    expect(await tryStart("unused", { CLUSTER_ID: "two" }, settings)).toMatch(/has been a member before.*broker.started/s);
  },
  TIMEOUT_MS,
);

test(
  "a broker whose clock is eight days ahead of the bucket's deletes only what is old by both",
  async () => {
    s3.clockOffsetMs = -8 * DAY_MS;
    await using weir = await start("first", {}, { "log.retention.check.interval.ms": "100", "upload.interval.ms": "50" });
    const connection = await KafkaConnection.open(weir.kafkaPort);
    for (const [topic, ageDays] of [
      ["new", 8],
      ["old", 16],
    ] as const) {
      await createTopicRaw(connection, topic);
      const batch = encodeBatch({ values: Array(100).fill("x"), timestampMs: Date.now() - ageDays * DAY_MS });
      expect((await produceBatch(connection, topic, 0, batch)).errorCode).toBe(0);
    }
    const readStart = async (topic: string): Promise<bigint> => (await listOffset(connection, topic, 0, -2n)).offset;
    while ((await readStart("old")) === 0n) await Bun.sleep(20);
    expect(await readStart("new")).toBe(0n);
    expect(weir.log()).toContain("clock.doubted");
    connection.close();
  },
  TIMEOUT_MS,
);

test(
  "a store that looks for the key first and writes later fails weir doctor and the start",
  async () => {
    const foundFree = new WeakSet<SeenRequest>();
    s3.delayMs = (request) => {
      if (request.method !== "PUT" || s3.objects.has(request.key) || !/\/probe\/\w+$/.test(request.key)) return 0;
      foundFree.add(request);
      return 300;
    };
    s3.intercept = (request) => (foundFree.has(request) && s3.objects.set(request.key, request.body) ? new Response() : undefined);
    expect(await listDoctorsFailures()).toContain("conditional writes");
    expect(await tryStart("first")).toContain("simultaneous creates of one key succeeded");
  },
  TIMEOUT_MS,
);
