/** A whole broker under the virtual clock, with real tables whose store fails on demand. */
import { Trouble } from "../../../src/base/trouble.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../src/protocol/messages/describe-cluster.ts";
import type { OwnCall } from "../../../src/protocol/own-tags.ts";
import { TABLES_CALL } from "../../../src/protocol/tables/table-calls.ts";
import { AgingBroker, MINUTE_MS } from "../../bench/storage-cost/aging-broker.ts";
import { fetchAll } from "../../support/raw-client.ts";
import { WIDTH } from "../maintenance/paging/paged-broker.ts";
import { makeInProcessDecoder } from "../support/in-process-decoder.ts";
import { startInProcessWorker } from "../support/in-process-worker.ts";

export class TableBroker extends AgingBroker {
  readonly tableStore = new MemoryStore(this.clock);
  isStoreAway = false;

  constructor() {
    super();
    const away = () => Promise.reject(new Trouble({ code: "store-unavailable", message: "away", retryable: true }));
    const store = new Proxy<ObjectStore>(this.tableStore, {
      get: (target, name) => {
        const member = Reflect.get(target, name);
        if (name === "close") return async () => {};
        return typeof member !== "function" ? member : this.isStoreAway ? away : member.bind(target);
      },
    });
    const decoder = makeInProcessDecoder();
    this.world = {
      getSchemaDecoder: () => decoder,
      pageWidth: WIDTH,
      openTableStore: async () => store,
      startTableWorker: (listener) => startInProcessWorker(listener),
    };
  }

  static runTables(settings: readonly string[], work: (broker: TableBroker) => Promise<void>): Promise<void> {
    const broker = new TableBroker();
    return broker.time.run(broker.restart(settings).then(() => work(broker)));
  }

  async ask<Question, Answer>(call: OwnCall<Question, Answer>, question: Question): Promise<Answer> {
    const unknownTaggedFields = call.request.write(question);
    return call.answer.read(await this.running.client.request(describeClusterApi, 2, newDescribeClusterRequest({ unknownTaggedFields })))!;
  }

  async describe(topic = "t") {
    return (await this.ask(TABLES_CALL, { topics: [topic], hasDetail: false })).tables[0];
  }

  async put(key: string, value: string | null, topic = "t"): Promise<void> {
    await this.produce(topic, { values: [value], keys: [key] });
    await this.clock.sleep(MINUTE_MS);
  }

  async readOffsets(): Promise<number[]> {
    return (await fetchAll(this.connection, "t", 0)).map(({ offset }) => Number(offset));
  }
}
