/** The connection on which a link forwards the batches of one client connection, in order, to one broker of the source cluster. */
import { keepTrouble, type Trouble } from "../../base/trouble.ts";
import type { ClientConnection } from "../../client/client-connection.ts";
import {
  newPartitionProduceData,
  newProduceRequest,
  newTopicProduceData,
  type PartitionProduceResponse,
  produceApi,
} from "../../protocol/messages/produce.ts";
import { type ForwardOutcome, notWritten, readSourceAnswer, unknown } from "./source-answers.ts";

export interface ChannelBatch {
  readonly topicName: string;
  readonly sourceTopicId: string | null;
  readonly partition: number;
  readonly recordCount: number;
  /**
   * Returns the batch's bytes, or undefined if the batch must no longer be sent. It is called at the moment of sending, and the bytes are
   * copied at once.
   */
  takeBytes(): Uint8Array | undefined;
  /**
   * Called exactly once with the result of forwarding the batch. `isInTransit` is true if the source has not responded, so the batch may
   * still arrive there.
   */
  settle(outcome: ForwardOutcome, isInTransit?: boolean): void;
}

/**
 * The `timeoutMs` of the Produce request, which is how long the source waits for its replicas. It is below the connection's request
 * timeout.
 */
const SOURCE_TIMEOUT_MS = 10_000;
const FIRST_WITH_TOPIC_IDS = 13;

export class SourceChannel {
  /** When the channel was last used, by the monotonic clock. */
  usedMs = 0;
  readonly #opening: Promise<ClientConnection | Trouble>;
  #opened: ClientConnection | Trouble | undefined;
  #unanswered = 0;

  constructor(opening: Promise<ClientConnection>) {
    this.#opening = opening.catch(keepTrouble).then((opened) => (this.#opened = opened));
  }

  get isIdle(): boolean {
    return this.#unanswered === 0;
  }

  get hasEnded(): boolean {
    return this.#opened !== undefined && (this.#opened instanceof Error || !this.#opened.isOpen);
  }

  /** Sends the batches in one request. Each must be for a different partition. Rejects only for a bug. */
  async send(batches: readonly ChannelBatch[]): Promise<void> {
    this.#unanswered++;
    try {
      const opened = await this.#opening;
      if (!(opened instanceof Error) && opened.isOpen) return await this.#exchange(opened, batches);
      const reason = opened instanceof Error ? opened.message : "the connection to the source has ended";
      for (const batch of batches) batch.settle(notWritten(reason));
    } finally {
      this.#unanswered--;
    }
  }

  close(): void {
    void this.#opening.then(
      (opened) => opened instanceof Error || opened.close(),
      () => {},
    );
  }

  async #exchange(connection: ClientConnection, batches: readonly ChannelBatch[]): Promise<void> {
    const sent = new Map<ChannelBatch, Uint8Array>();
    for (const batch of batches) {
      const bytes = batch.takeBytes();
      if (bytes === undefined)
        batch.settle(notWritten("an earlier batch has failed, the producer has given up, or the copy no longer follows here"));
      else sent.set(batch, bytes);
    }
    if (sent.size === 0) return;
    const topicData = Array.from(
      Map.groupBy(sent, ([{ topicName }]) => topicName),
      ([name, ofTopic]) => {
        const partitionData = ofTopic.map(([{ partition: index }, records]) => newPartitionProduceData({ index, records }));
        const topicId = ofTopic[0]![0].sourceTopicId;
        return newTopicProduceData({ name, partitionData, ...(topicId !== null && { topicId }) });
      },
    );
    const request = newProduceRequest({ transactionalId: null, acks: -1, timeoutMs: SOURCE_TIMEOUT_MS, topicData });
    const bounds = batches.every(({ sourceTopicId }) => sourceTopicId !== null) ? {} : { max: FIRST_WITH_TOPIC_IDS - 1 };
    const response = await connection.request(produceApi, request, bounds).catch(keepTrouble);
    if (response instanceof Error) {
      for (const batch of sent.keys()) batch.settle(unknown(response.message), true);
      return;
    }
    const hasIds = connection.pickVersion(produceApi, bounds) >= FIRST_WITH_TOPIC_IDS;
    const answers = new Map<string, PartitionProduceResponse>();
    for (const { name, topicId, partitionResponses } of response.responses)
      for (const answer of partitionResponses) answers.set(`${hasIds ? topicId : name}/${answer.index}`, answer);
    for (const batch of sent.keys()) {
      const answer = answers.get(`${hasIds ? batch.sourceTopicId : batch.topicName}/${batch.partition}`);
      batch.settle(readSourceAnswer(answer, batch.recordCount));
    }
  }
}
