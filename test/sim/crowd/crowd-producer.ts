/** A transactional producer with the protocol of Java 4: its first batch adds the partition, and each transaction has a new epoch. */
import { endTxnApi, newEndTxnRequest } from "../../../src/protocol/messages/end-txn.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { type Channel, Client, REQUEST_TIMEOUT_MS, type Site } from "../ordinary/client.ts";
import { encodeSimBatch } from "../workloads/sim-batch.ts";
import { LONG_TIMEOUT_MS } from "../workloads/transactions/txn-producer.ts";
import { type PartitionName, produceRequest } from "../workloads/transactions/txn-requests.ts";

/** Each transaction has one batch. */
export function nameTransaction({ producerId, producerEpoch }: { readonly producerId: number; readonly producerEpoch: number }): string {
  return `${producerId}/${producerEpoch}`;
}

export class CrowdProducer extends Client {
  /** By `nameTransaction`. */
  readonly committed: string[] = [];
  readonly #script: (producer: CrowdProducer) => Promise<void>;
  readonly #leaders = new Map<PartitionName, Channel>();
  #coordinator!: Channel;
  #identity = { producerId: -1, producerEpoch: -1 };

  /** `script` runs when the producer has its id. */
  constructor(site: Site, transactionalId: string, script: (producer: CrowdProducer) => Promise<void>) {
    super(site, transactionalId, undefined);
    this.#script = script;
  }

  listUses(): readonly never[] {
    return [];
  }

  protected async run(): Promise<void> {
    this.#coordinator = this.makeChannel({ transactionalId: this.name });
    const request = newInitProducerIdRequest({ transactionalId: this.name, transactionTimeoutMs: LONG_TIMEOUT_MS });
    this.#take(await this.#coordinator.ask(initProducerIdApi, 4, request, ({ errorCode }) => errorCode));
    await this.#script(this);
  }

  async write(log: PartitionName): Promise<void> {
    const identity = { ...this.#identity, baseSequence: 0, timestampMs: this.process.clock.wallMs(), isTransactional: true };
    const request = { ...produceRequest(this.name, [{ log, bytes: encodeSimBatch(0, 0, [20], identity) }]), timeoutMs: REQUEST_TIMEOUT_MS };
    const leader = this.#leaders.getOrInsertComputed(log, () => this.makeChannel(log));
    await leader.ask(produceApi, 12, request, ({ responses }) => responses[0]!.partitionResponses[0]!.errorCode);
  }

  async end(committed: boolean): Promise<void> {
    const ended = this.#identity;
    const request = newEndTxnRequest({ ...ended, transactionalId: this.name, producerId: BigInt(ended.producerId), committed });
    this.#take(await this.#coordinator.ask(endTxnApi, 5, request, ({ errorCode }) => errorCode));
    if (committed) this.committed.push(nameTransaction(ended));
  }

  #take({ producerId, producerEpoch }: { readonly producerId: bigint; readonly producerEpoch: number }): void {
    this.#identity = { producerId: Number(producerId), producerEpoch };
  }
}
