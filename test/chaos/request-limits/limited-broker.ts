/** A broker with 1 GiB, as in a container, and a neighbour that keeps producing to it. */
import { readFileSync } from "node:fs";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { ZERO_UUID } from "../../../src/protocol/reader.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { LimitedMemory } from "../../support/limited-memory.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { sumSamples } from "../../support/metric-samples.ts";
import { createTopicRaw, produceBatch, produceValues } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { WeirProcess } from "../../support/weir-process.ts";

const MEBIBYTE = 1024 ** 2;
export const MEMORY_BYTES = 1024 * MEBIBYTE;
/** The memory for the items and the response of one request, as docs/differences.md states it. */
export const WORK_BYTES = MEMORY_BYTES / 8;
const SETTINGS = {
  cloud: "none",
  "client.metrics.enable": "true",
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS",
  "group.initial.rebalance.delay.ms": "0",
};
const FILLER = encodeBatch({ values: ["0".repeat(1_040_000)] });
const CLEAR_CLOSES = ["too-large", "malformed", "frame-size"];

export class LimitedBroker {
  readonly #parts: AsyncDisposableStack;
  readonly #memory: LimitedMemory;
  readonly process: WeirProcess;
  readonly admin: KafkaConnection;
  caseCount = 0;

  private constructor(parts: AsyncDisposableStack, memory: LimitedMemory, process: WeirProcess, admin: KafkaConnection) {
    this.#parts = parts;
    this.#memory = memory;
    this.process = process;
    this.admin = admin;
  }

  static async start(): Promise<LimitedBroker> {
    await using parts = new AsyncDisposableStack();
    const memory = parts.use(new LimitedMemory(MEMORY_BYTES));
    const folder = parts.use(new TemporaryFolder("request-limits"));
    const process = parts.use(await WeirProcess.start({ folder: folder.path, wrapper: memory.wrapper, settings: SETTINGS }));
    const admin = parts.use(await KafkaConnection.open(process.kafkaPort));
    await createTopicRaw(admin, "neighbour");
    // A broker in use has touched all of its WAL's ring.
    for (let count = 0; count < 200; count++) await produceBatch(admin, "neighbour", 0, FILLER);
    // These create the topics of the coordinators of groups, transactions and share groups.
    for (const [keyType, key] of ["g", "x", `queue:${ZERO_UUID}:0`].entries())
      await askUntil(
        () => admin.request(findCoordinatorApi, 6, newFindCoordinatorRequest({ keyType, coordinatorKeys: [key] })),
        ({ coordinators }) => coordinators[0]!.errorCode === 0,
      );
    return new LimitedBroker(parts.move(), memory, process, admin);
  }

  get peakMebibytes(): number {
    return Number(/^VmHWM:\s+(\d+) kB/m.exec(readFileSync(`/proc/${this.process.pid}/status`, "utf8"))![1]) >> 10;
  }

  /**
   * Sends a request from `connections` at once. Throws unless each is served, or rejected for its size, and the neighbour can produce
   * meanwhile and afterwards. Returns the responses, with undefined for a rejection.
   */
  async send(name: string, request: Buffer, connections = 1): Promise<(Buffer | undefined)[]> {
    const [beganMs, closesBefore] = [performance.now(), await this.#countClearCloses()];
    const exchange = async (): Promise<Buffer | undefined> => {
      using connection = await KafkaConnection.open(this.process.kafkaPort);
      return await connection.exchange(request).catch(() => undefined);
    };
    const sent = Promise.all(Array.from({ length: connections }, exchange));
    const waitedMs = await this.produceDuring(name, sent);
    const responses = await sent;
    const closed = responses.filter((response) => response === undefined).length;
    if ((await this.#countClearCloses()) - closesBefore < closed)
      throw new Error(`${name}: no clear rejection\n${this.process.logTail(1500)}`);
    this.caseCount++;
    const outcome = closed > 0 ? `${closed} rejected` : `${responses[0]!.length} bytes back`;
    const times = `${Math.round(performance.now() - beganMs)} ms, the neighbour waited ${Math.round(waitedMs)} ms`;
    console.log(`${name}: ${connections} x ${request.length} bytes, ${outcome}, ${times}, peak ${this.peakMebibytes} MiB`);
    return responses;
  }

  /** Returns the neighbour's longest wait. */
  async produceDuring(name: string, work: Promise<unknown>): Promise<number> {
    let longestMs = 0;
    for (let isOver = false; !isOver; await Promise.race([work, Bun.sleep(100)])) {
      isOver = Bun.peek.status(work) !== "pending";
      const beganMs = performance.now();
      const produced = await produceValues(this.admin, "neighbour", 0, ["v"]).catch(() => undefined);
      longestMs = Math.max(longestMs, performance.now() - beganMs);
      if (produced?.errorCode === 0) continue;
      const harm =
        this.#memory.countKills() > 0 ? "the kernel has killed the broker" : `the neighbour got ${produced?.errorCode ?? "no response"}`;
      throw new Error(`${name}: ${harm}\n${this.process.logTail(1500)}`);
    }
    return longestMs;
  }

  async #countClearCloses(): Promise<number> {
    const text = await this.process.metrics();
    return CLEAR_CLOSES.reduce((sum, reason) => sum + sumSamples(text, "weir_connections_closed_by_broker_total", { reason }), 0);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#parts.disposeAsync();
  }
}
