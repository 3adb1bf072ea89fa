/** Schemas that are too deep, too large or too slow are refused with their cause. */
import { expect } from "bun:test";
import { copyFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { COSTLY_SCHEMAS, prepareSubject, registerSchema } from "../../support/costly-schemas.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const TIMEOUT_MS = 300_000;
const HONEST = { AVRO: '"string"', PROTOBUF: 'syntax = "proto3"; message M {}', JSON: '{"type":"string"}' };

const start = (folder: string, settings: Record<string, string>, executable = weirExecutable): Promise<WeirProcess> =>
  WeirProcess.start({ folder, executable, settings: { wal: `file:${join(folder, "wal")}?size=64MiB`, ...settings } });

/** The decoder has a low priority. On a busy machine, a request can reach its deadline before the decoder reaches its limit. */
async function registerPatiently(...request: Parameters<typeof registerSchema>) {
  for (;;) {
    const answer = await registerSchema(...request);
    if (answer.status !== 500 || !answer.message.includes("_schemas timed out")) return answer;
  }
}

testIf(hasWeir, weirMissing)(
  "each format refuses them, and honest schemas and records are still accepted",
  async () => {
    using folder = new TemporaryFolder("costly-schemas");
    await using weir = await start(folder.path, { "schema.decoder.memory.bytes": "128MiB" });
    const connection = await KafkaConnection.open(weir.kafkaPort);
    await createTopicRaw(connection, "orders");
    expect(await weir.readMetric("weir_decoder_starts_total")).toBeUndefined();
    for (const [index, costly] of COSTLY_SCHEMAS.entries()) {
      const { type, earlier, make, refusal } = costly;
      const subject = await prepareSubject(weir, costly);
      const [answer, produced] = await Promise.all([
        registerPatiently(weir, subject, type, make(1)),
        produceValues(connection, "orders", 0, ["record"]),
      ]);
      expect({ subject, ...answer }).toEqual({ subject, status: earlier ? 409 : 422, message: expect.stringMatching(refusal) });
      expect(produced).toEqual({ errorCode: 0, baseOffset: index });
      expect((await registerSchema(weir, `honest-${index}`, type, HONEST[type])).status).toBe(200);
    }
    connection.close();
    expect(weir.log()).not.toMatch(/decoder\.(?:bug|failed|unconfined)/);
  },
  TIMEOUT_MS,
);

testIf(hasWeir, weirMissing)(
  "the time limit names its setting, a retry costs no process, and a new one starts although the executable was replaced",
  async () => {
    using folder = new TemporaryFolder("costly-schemas");
    const executable = join(folder.path, "weir");
    copyFileSync(weirExecutable, executable);
    await using weir = await start(folder.path, { "schema.decoder.timeout.ms": "100" }, executable);
    rmSync(executable);
    writeFileSync(executable, "#!/bin/sh\nexit 1\n", { mode: 0o755 });
    const slow = COSTLY_SCHEMAS.find(({ type, flaw }) => type === "JSON" && flaw === "slow")!.make(1);
    const message = "Invalid schema: Parsing the schema needs more than 100 ms of processor time (schema.decoder.timeout.ms).";
    for (let count = 0; count < 2; count++) expect(await registerSchema(weir, "slow", "JSON", slow)).toEqual({ status: 422, message });
    expect((await registerSchema(weir, "honest", "AVRO", HONEST.AVRO)).status).toBe(200);
    expect([await weir.readMetric("weir_decoder_starts_total"), await weir.readMetric("weir_decoder_limits_exceeded_total")]).toEqual([
      2, 1,
    ]);
    expect(await weir.stop()).toBe(0);
  },
  TIMEOUT_MS,
);
