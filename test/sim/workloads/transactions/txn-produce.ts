/** The batches of one transaction on their way: several requests in flight, what was not acknowledged goes again in order. */
import { produceApi } from "../../../../src/protocol/messages/produce.ts";
import { ConnectionLost } from "../sim-client.ts";
import type { ClientPlace } from "../sim-clients.ts";
import { ASKED_AGAIN, FENCED, type TxnChannel } from "./txn-channel.ts";
import { type BatchToSend, type PartitionName, produceRequest } from "./txn-requests.ts";

const OUT_OF_ORDER_SEQUENCE = 45;
const DUPLICATE_SEQUENCE = 46;

export interface UnsentBatch<Log extends PartitionName = PartitionName> extends BatchToSend<Log> {
  readonly firstIndex: number;
  readonly count: number;
}

export interface Sending<Log extends PartitionName> {
  readonly place: ClientPlace;
  readonly channel: TxnChannel;
  /** null: the batches belong to no transaction. */
  readonly transactionalId: string | null;
  readonly version: number;
  readonly batches: readonly UnsentBatch<Log>[];
  pace(): Promise<void>;
  /** Was nobody told to be the successor when the request was sent? */
  isNewest(): boolean;
  /** Base offset -1: not told. Throws what ends the transaction. */
  settle(batch: UnsentBatch<Log>, code: number, baseOffset: number, wasNewest: boolean): void;
}

interface InFlight<Log extends PartitionName> {
  readonly batches: readonly UnsentBatch<Log>[];
  readonly wasNewest: boolean;
  readonly answer: Promise<ReturnType<typeof produceApi.readResponse>>;
}

/** Resolves when all are acknowledged. Where there are several brokers, those of one partition after those of another. */
export async function sendBatches<Log extends PartitionName>(sending: Sending<Log>): Promise<void> {
  const logs = [...new Set(sending.batches.map(({ log }) => log))];
  for (const part of sending.channel.split(logs))
    await sendPart(
      sending,
      sending.batches.filter(({ log }) => part.includes(log)),
    );
}

async function sendPart<Log extends PartitionName>(sending: Sending<Log>, batches: readonly UnsentBatch<Log>[]): Promise<void> {
  const { place, channel } = sending;
  const { clock, random } = place.process;
  const target = batches[0]?.log;
  let left = batches;
  while (left.length > 0) {
    try {
      left = await sendOnce(sending, left);
      if (left.length > 0) await clock.sleep(20 + random.nextFloat() * 60);
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw error;
      channel.leave(target);
      await clock.sleep(20 + random.nextFloat() * 200);
    }
  }
}

/** Answers what must go again. What was acknowledged before the connection was lost goes again too, and is found to be there. */
async function sendOnce<Log extends PartitionName>(
  sending: Sending<Log>,
  batches: readonly UnsentBatch<Log>[],
): Promise<readonly UnsentBatch<Log>[]> {
  const { place, channel, transactionalId, version } = sending;
  const target = batches[0]?.log;
  const connection = await channel.connect(target);
  const wasCurrent = place.isCurrent(connection.host, target);
  const inFlight: InFlight<Log>[] = [];
  for (const group of groupByRequest(batches)) {
    if (place.process.random.chance(30)) await sending.pace();
    const answer = connection.request(produceApi, version, produceRequest(transactionalId, group));
    answer.catch(() => {});
    inFlight.push({ batches: group, wasNewest: sending.isNewest(), answer });
  }
  const again: UnsentBatch<Log>[] = [];
  for (const request of inFlight) {
    let answer: ReturnType<typeof produceApi.readResponse>;
    try {
      answer = await request.answer;
    } catch (error) {
      channel.losses++;
      throw error;
    }
    place.done("send");
    await sending.pace();
    const isCurrent = wasCurrent && place.isCurrent(connection.host, target);
    for (const batch of request.batches) {
      const { log } = batch;
      const part = answer.responses.find(({ name }) => name === log.topic)?.partitionResponses.find(({ index }) => index === log.partition);
      const code = part?.errorCode ?? -1;
      const follows = again.some((other) => other.log === log);
      const isStale = !isCurrent && code !== 0 && !(place.confirmsAnswers && FENCED.has(code));
      if (isStale) place.history.done("stale-answer");
      const isOwnGap = code === OUT_OF_ORDER_SEQUENCE && follows;
      if (isOwnGap && !isStale)
        place.history.find("self-made-gap", `${connection.host} has rejected a batch, and calls the next one out of order`);
      if (isStale || ASKED_AGAIN.has(code) || isOwnGap) {
        if (isStale || code !== 51) channel.leave(target);
        again.push(batch);
      } else {
        const isDuplicate = code === DUPLICATE_SEQUENCE;
        sending.settle(batch, isDuplicate ? 0 : code, isDuplicate ? -1 : Number(part?.baseOffset ?? -1n), request.wasNewest);
      }
    }
  }
  return again;
}

/** A request holds one batch of a partition at most. */
function groupByRequest<Log extends PartitionName>(batches: readonly UnsentBatch<Log>[]): UnsentBatch<Log>[][] {
  const groups: UnsentBatch<Log>[][] = [];
  for (const batch of batches) {
    const last = groups.at(-1);
    if (last === undefined || last.some(({ log }) => log === batch.log)) groups.push([batch]);
    else last.push(batch);
  }
  return groups;
}
