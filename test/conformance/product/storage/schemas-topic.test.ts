/** Log compaction of the registry's topic. */
import { expect } from "bun:test";
import { iterateRecords } from "../../../../src/protocol/records.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { askUntil } from "../../../support/local-brokers.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, type WeirProcess, weirMissing } from "../../../support/weir-process.ts";
import { setConfigs } from "../../kafka/admin/config-requests.ts";
import { readBatches } from "../../kafka/transactions-raw.ts";
import { startOverGaps } from "../../support/gap-logs.ts";

const TOPIC = 2;
const recordOf = (name: string) => ({ schema: JSON.stringify({ type: "record", name, fields: [] }) });

async function ask({ httpPort }: WeirProcess, line: string, body?: object): Promise<unknown> {
  const [method = "", path] = line.split(" ");
  const sent = body === undefined ? {} : { headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  const answer = await fetch(`http://127.0.0.1:${httpPort}/registry${path}`, { method, ...sent });
  expect([line, answer.status]).toEqual([line, 200]);
  return answer.json();
}

const readState = (weir: WeirProcess) =>
  Promise.all(["/subjects", "/schemas?deleted=true", "/config", "/config/kept"].map((path) => ask(weir, `GET ${path}`)));

testIf(hasWeir, weirMissing)(
  "log compaction removes purged schemas, and a restart finds the same registry and assigns no id twice",
  async () => {
    using folder = new TemporaryFolder("schemas-topic");
    await using first = await startOverGaps(folder.path);
    for (const name of ["kept", "hidden", "purged"]) await ask(first, `POST /subjects/${name}/versions`, recordOf(name));
    for (const line of ["hidden", "purged", "purged?permanent=true"]) await ask(first, `DELETE /subjects/${line}`);
    for (const compatibility of ["NONE", "FULL"]) await ask(first, "PUT /config/kept", { compatibility });
    const state = await readState(first);
    expect(state.slice(0, 2)).toMatchObject([
      ["kept"],
      [
        { subject: "hidden", id: 2, deleted: true },
        { subject: "kept", id: 1 },
      ],
    ]);

    using connection = await KafkaConnection.open(first.kafkaPort);
    const readTopic = async (): Promise<string> => {
      const texts: string[] = [];
      await readBatches(connection, "_schemas", false, (batch) => {
        for (const { key, value } of iterateRecords(batch, 0)) texts.push(`${Buffer.from(key!)} ${value && Buffer.from(value)}`);
      });
      return texts.join("\n");
    };
    expect(await readTopic()).toMatch(/purged.*NONE/s);
    await setConfigs(connection, TOPIC, "_schemas", { "max.compaction.lag.ms": "1", "delete.retention.ms": "1" });
    await askUntil(readTopic, (text) => !/purged|NONE/.test(text));
    expect(await readState(first)).toEqual(state);
    await first.kill();

    await using second = await startOverGaps(folder.path);
    expect(await readState(second)).toEqual(state);
    expect(((await ask(second, "POST /subjects/new/versions", recordOf("new"))) as { id: number }).id).toBeGreaterThan(3);
  },
  300_000,
);
