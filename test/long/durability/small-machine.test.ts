/** A broker with the memory of a machine of 512 MiB, on one core that another program keeps busy. */
import { expect } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { deriveMemoryDefaults } from "../../../src/config/limits.ts";
import { BUCKET_ENVIRONMENT } from "../../chaos/hosts/bucket.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { LineProgram } from "../../support/line-program.ts";
import { createTopicRaw, fetchRecords, produceBatch } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { startSlowBucket } from "../../support/slow-bucket.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const MACHINE_BYTES = 512 * 1024 ** 2;
/** Of 500 kB each. They are more than twice the WAL. */
const BATCHES = 300;
const SCHED_BATCH = 3;

const readStatus = (pid: number | "self", name: string): number =>
  Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);

function listThreads({ pid }: WeirProcess) {
  return readdirSync(`/proc/${pid}/task`).flatMap((id) => {
    try {
      const [, name, rest = ""] = /\((.*)\) (.*)/.exec(readFileSync(`/proc/${pid}/task/${id}/stat`, "utf8")) ?? [];
      const fields = rest.split(" ").map(Number);
      return [{ name, niceness: fields[16]!, policy: fields[38]! }];
    } catch {
      // The thread has ended.
      return [];
    }
  });
}

testIf(hasWeir, weirMissing)(
  "on a small machine, uploads keep a share of the core, everything is read back, and memory suffices",
  async () => {
    using folder = new TemporaryFolder("small-machine");
    await using bucket = await startSlowBucket("instant");
    const wrapper = ["taskset", "-c", String(readStatus("self", "Cpus_allowed_list"))];
    const memory = Object.entries(deriveMemoryDefaults(MACHINE_BYTES)).map(([name, bytes]) => [name, String(bytes)]);
    const stores = { wal: `file:${join(folder.path, "wal")}?size=64MiB`, "object.store": bucket.urlOf("weir") };
    const options = {
      folder: folder.path,
      wrapper,
      environment: BUCKET_ENVIRONMENT,
      settings: { ...Object.fromEntries(memory), ...stores },
    };
    const noise = Buffer.from(crypto.getRandomValues(new Uint8Array(250_000))).toString("hex");
    const makeValue = (offset: number): string => `${offset} ${noise}`;
    {
      await using weir = await WeirProcess.start(options);
      const neighbour = new LineProgram([...wrapper, "sh", "-c", "while :; do :; done"], () => {});
      await using _ = { [Symbol.asyncDispose]: () => neighbour.kill() };
      using connection = await KafkaConnection.open(weir.kafkaPort);
      await createTopicRaw(connection, "load");
      for (let offset = 0; offset < BATCHES; offset++) {
        const batch = encodeBatch({ values: [makeValue(offset)] });
        expect((await produceBatch(connection, "load", 0, batch)).errorCode).toBe(0);
      }
      const threads = listThreads(weir);
      const expected = { niceness: Math.min(threads[0]!.niceness + 5, 19), policy: SCHED_BATCH };
      for (const name of ["weir-jobs", "weir-background"]) expect(threads).toContainEqual({ name, ...expected });
      expect(1024 * readStatus(weir.pid, "VmHWM")).toBeLessThan(MACHINE_BYTES);
      expect(await weir.stop()).toBe(0);
    }
    await using weir = await WeirProcess.start(options);
    using connection = await KafkaConnection.open(weir.kafkaPort);
    for (let offset = 0; offset < BATCHES;) {
      const { errorCode, records } = await fetchRecords(connection, "load", 0, offset);
      expect(errorCode).toBe(0);
      for (const { value } of records) expect(String(value) === makeValue(offset++)).toBe(true);
    }
    expect(1024 * readStatus(weir.pid, "VmHWM")).toBeLessThan(MACHINE_BYTES);
  },
);
