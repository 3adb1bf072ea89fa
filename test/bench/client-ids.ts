/**
 * The memory that many different client ids take in a broker.
 *
 *   bun test/bench/client-ids.ts [--count 100000]
 *
 * Each request fetches an offset that is out of range, and so leaves an error. All requests of the first round have the same client id. In the second round
 * each has its own, and a connection sends 50 of them. The figure is what the second round adds to the broker's resident memory.
 */
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { fetchApi } from "../../src/protocol/messages/fetch.ts";
import { encodeRequest, frame, KafkaConnection } from "../support/kafka-connection.ts";
import { createTopicRaw, fetchRequest, fetchVersion } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess } from "../support/weir-process.ts";

const { values } = parseArgs({ options: { count: { type: "string", default: "100000" } } });
const AT_ONCE = 4;
const PER_CONNECTION = 50;
const REQUEST = fetchRequest("orders", 0, 1_000);

using folder = new TemporaryFolder("client-ids");
await using weir = await WeirProcess.start({ folder: folder.path });
using admin = await KafkaConnection.open(weir.kafkaPort);
await createTopicRaw(admin, "orders");

async function ask(toClientId: () => string): Promise<void> {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const encode = (_: unknown, correlationId: number) => frame(encodeRequest(fetchApi, fetchVersion, REQUEST, correlationId, toClientId()));
  connection.sendBytes(Buffer.concat(Array.from({ length: PER_CONNECTION }, encode)));
  await Promise.all(Array.from({ length: PER_CONNECTION }, () => connection.nextAnswer()));
}

/** Returns the resident memory afterwards, in MiB. */
async function runRound(toClientId: () => string): Promise<number> {
  let next = 0;
  const askOn = async (): Promise<void> => {
    while (PER_CONNECTION * next++ < Number(values.count)) await ask(toClientId);
  };
  await Promise.all(Array.from({ length: AT_ONCE }, askOn));
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${weir.pid}/status`, "utf8"))![1]) / 1024;
}

const same = await runRound(() => "checkout");
const different = await runRound(() => `checkout-${crypto.randomUUID()}`);
console.log(`one client id: ${same.toFixed(1)} MiB; ${values.count} client ids: ${(different - same).toFixed(1)} MiB more`);
