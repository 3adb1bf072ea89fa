/** A worker that sends a record every 2 ms with acks=all, whether or not the last is answered. Each message is answered with the latencies since the last. */
import { parentPort, workerData } from "node:worker_threads";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { produceBatch } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";

const connection = await KafkaConnection.open(workerData.port);
const batch = encodeBatch({ values: ["x".repeat(200)] });
const latenciesMs: number[] = [];

setInterval(async () => {
  const sentMs = performance.now();
  const { errorCode } = await produceBatch(connection, workerData.topic, 0, batch);
  if (errorCode !== 0) throw new Error(`Produce answered error ${errorCode}`);
  latenciesMs.push(performance.now() - sentMs);
}, 2);
parentPort!.on("message", () => parentPort!.postMessage(latenciesMs.splice(0)));
