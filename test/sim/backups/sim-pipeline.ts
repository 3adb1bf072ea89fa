/**
 * An at-least-once application with each kind of progress. Step N writes N to each log in the order of `STAGES`, and then commits the offset
 * N + 1. It awaits each acknowledgement. Its records have a constant timestamp.
 *
 *   skipped-input   a restored cluster has the progress of a step, and lacks a record that was acknowledged before it
 */
import type { Point } from "../../../src/backup/point-format.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../../src/protocol/messages/offset-commit.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { iterateRecords } from "../../../src/protocol/records.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import type { History } from "../checkers/history.ts";
import { type ClientPlace, createSimTopic } from "../workloads/sim-clients.ts";
import { TxnChannel } from "../workloads/transactions/txn-channel.ts";
import { GROUP, type PartitionName, produceRequest } from "../workloads/transactions/txn-requests.ts";
import { BackupTally } from "./backup-tallies.ts";

const [RECORDS, CHANGELOG, SOURCE_OFFSETS] = ["pipeline", "pipeline-changelog", "pipeline-positions"];
const PAUSE_MS = 300;

/** The other partitions of its topic are output. */
export const PIPELINE_INPUT = { topic: RECORDS, partition: 0 };
const STAGES: readonly PartitionName[] = [
  ...[0, 1, 2].map((partition) => ({ topic: RECORDS, partition })),
  { topic: CHANGELOG, partition: 0 },
  { topic: SOURCE_OFFSETS, partition: 0 },
];

export async function createPipelineTopics(driver: ClientPlace): Promise<void> {
  const kept = { "retention.ms": "-1", "retention.bytes": "-1" };
  await createSimTopic(driver, RECORDS, 3, kept);
  await createSimTopic(driver, CHANGELOG, 1, kept);
  await createSimTopic(driver, SOURCE_OFFSETS, 1, { "cleanup.policy": "compact" });
}

export async function runPipeline(place: ClientPlace, isStopped: () => boolean): Promise<void> {
  const channel = new TxnChannel(place);
  for (let step = 0; !isStopped(); step++) {
    for (const log of STAGES) {
      const key = log.topic === SOURCE_OFFSETS ? '["source",{"file":"a"}]' : `${step}`;
      const request = produceRequest(null, [{ log, bytes: encodeBatch({ keys: [key], values: [`${step}`], timestampMs: 1 }) }]);
      await insist(
        place,
        () => channel.ask(log, "produce", produceApi, 9, request, ({ responses }) => [responses[0]!.partitionResponses[0]!.errorCode]),
        ({ responses }) => responses[0]!.partitionResponses[0]!.errorCode,
      );
    }
    const partitions = [newOffsetCommitRequestPartition({ partitionIndex: 0, committedOffset: BigInt(step + 1), committedMetadata: "" })];
    const topics = [newOffsetCommitRequestTopic({ name: RECORDS, partitions })];
    const request = newOffsetCommitRequest({ groupId: GROUP, generationIdOrMemberEpoch: -1, topics });
    await channel.ask({ groupId: GROUP }, "offset-commit", offsetCommitApi, 7, request, (answer) => [
      answer.topics[0]!.partitions[0]!.errorCode,
    ]);
    await place.process.clock.sleep(PAUSE_MS);
  }
  channel.close();
}

async function insist<Answer>(place: ClientPlace, ask: () => Promise<{ answer: Answer }>, codeOf: (answer: Answer) => number) {
  while (codeOf((await ask()).answer) !== 0) await place.process.clock.sleep(PAUSE_MS);
}

export class RestoredPipeline {
  /** For each of `STAGES`: the steps that it has. */
  readonly #steps = STAGES.map(() => new Set<number>());

  noteLog({ topic, partition }: PartitionName, batches: readonly Buffer[]): void {
    const steps = this.#steps[STAGES.findIndex((stage) => stage.topic === topic && stage.partition === partition)];
    if (steps === undefined) return;
    for (const batch of batches) for (const { value } of iterateRecords(batch, 0)) steps.add(Number(Buffer.from(value!).toString()));
  }

  check({ number, unconfirmedBrokers = [] }: Point, committedOffset: number, history: History): void {
    const isListed = (topic: string): boolean =>
      unconfirmedBrokers.some(({ topics, topicCount }) => topics.includes(topic) || topicCount > topics.length);
    let doneCount = committedOffset;
    for (const [index, { topic, partition }] of [...STAGES.entries()].reverse()) {
      const steps = this.#steps[index]!;
      if (topic !== SOURCE_OFFSETS && !isListed(topic)) {
        const skipped = Array.from({ length: doneCount }, (_, step) => step).find((step) => !steps.has(step));
        if (skipped !== undefined)
          history.find(
            "skipped-input",
            `restored point ${number}: ${doneCount} steps are done, and ${topic}-${partition} lacks ${skipped}`,
          );
      }
      if (topic !== RECORDS) doneCount = Math.max(doneCount, ...Array.from(steps, (step) => step + 1));
    }
    if (committedOffset > 0 && !isListed(RECORDS)) history.tally(BackupTally.PIPELINE);
  }
}
