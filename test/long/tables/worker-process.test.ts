/** Jobs with real worker processes, over a fake log. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { type ProcessListener, startConfinedProcess } from "../../../src/machine/confined-process.ts";
import { listRunningProgram } from "../../../src/machine/own-program.ts";
import { Codec } from "../../../src/protocol/compression.ts";
import { prefixSchemaId } from "../../../src/schema/wire-format.ts";
import { WORKER_SUBCOMMAND } from "../../../src/table/worker/worker-subcommand.ts";
import { hasReader, NO_READERS, readParquetFiles } from "../../support/lake/readers.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { JobRig, makeBatch, register } from "../../unit/table/jobs/job-rig.ts";

const OWN_WORKER = [...listRunningProgram(), WORKER_SUBCOMMAND];
const STAND_IN = [process.execPath, join(import.meta.dir, "stand-in-worker.ts")];
const testWithReader = testIf(hasReader("pyiceberg"), NO_READERS);

function openRig(command: readonly string[], mode: "append" | "upsert", recordMs = 5_000) {
  // Other tests may leave no core idle, and no committer is here to repeat a job whose worker has starved.
  const startTableWorker = (listener: ProcessListener) => ({ ...startConfinedProcess(command, listener), useIdleCores: () => false });
  const rig = new JobRig(mode, {
    parts: { clock: new SystemClock(), limits: { memoryBytes: 256 * 1024 ** 2, recordMs }, startTableWorker },
  });
  // Neither a worker nor the clock's timers keep this process alive.
  const alive = setInterval(() => {}, 1_000);
  return Object.assign(rig, {
    [Symbol.dispose]() {
      clearInterval(alive);
      rig.jobs.close();
    },
  });
}

async function readRows({ files, stored }: JobRig) {
  using folder = new TemporaryFolder("worker");
  const paths = files.map((_, index) => join(folder.path, `${index}.parquet`));
  for (const [index, { path }] of files.entries()) writeFileSync(paths[index]!, stored.get(path)!);
  return (await readParquetFiles(paths)).flat();
}

const listWarnings = ({ api }: JobRig): string[] => api.logger.events.flatMap(({ level, message }) => (level === "warn" ? [message] : []));

testWithReader("a confined worker reads every codec and format, scans for replaced rows, and merges", async () => {
  using rig = openRig(OWN_WORKER, "upsert");
  const avro = await register(rig, "t-value", '{"type":"record","name":"R","fields":[{"name":"a","type":"string"}]}');
  const protobuf = await register(rig, "t-value", 'syntax = "proto3"; message R { string a = 1; }', { schemaType: "PROTOBUF" });
  await register(rig, "t-value", '{"type":"object","properties":{"a":{"type":"string"}}}', { schemaType: "JSON" });
  const values = [prefixSchemaId(avro, Buffer.from("\x02x")), prefixSchemaId(protobuf, Buffer.from("\0\n\x01y")), '{"a":"z"}'];
  for (const codec of Object.values(Codec)) {
    await rig.store(
      makeBatch([...values.map((value, index) => [`${codec}.${index}`, value] as const), ["same", `{"a":"${codec}"}`]], {}, codec),
    );
    await rig.upload();
    await rig.catchUp();
  }
  await rig.merge(rig.files.filter(({ content }) => content === "rows"));
  expect((await readRows(rig)).map(({ a }) => a).join("")).toBe(`${"xyz".repeat(5)}4`);
  expect(listWarnings(rig)).toEqual([]);
});

testWithReader("records that loop, hoard memory or open a file become error rows", async () => {
  using rig = openRig(STAND_IN, "append", 700);
  await rig.produce(["a", "spin", "b", "hoard", "open", "c"]);
  await rig.catchUp();
  const [time, memory, bug] = ["700 ms of processor time", "256 MiB of memory", "bug"].map((text) => expect.stringContaining(text));
  expect((await readRows(rig)).map((row) => row._kafka_error)).toEqual([null, time, null, memory, bug, null]);
  expect(rig.api.logger.events.some(({ fields }) => String(fields.stack).includes("EPERM"))).toBe(true);
});

test("a worker frees what its addon has decompressed, and takes a batch that is larger than its pipe", async () => {
  using rig = openRig(OWN_WORKER, "upsert");
  const tombstones = makeBatch(
    [["k", null, { headers: [{ key: "h", value: Buffer.from(Bun.SHA256.hash("", "hex").repeat(16_000)) }] }]],
    {},
    Codec.snappy,
  );
  for (let count = 0; count < 500; count++) await rig.store(tombstones.slice());
  await rig.produce([["large", "v".repeat(5_000_000)]]);
  // A job ends after 30 s, so a busy machine needs several.
  const results = await rig.catchUp();
  expect(results.filter(({ errorRows }) => errorRows > 0)).toEqual([]);
  expect(results.flatMap(({ added }) => added)).toMatchObject([{ content: "rows", rowCount: 1 }]);
  expect(listWarnings(rig)).toEqual([]);
});
