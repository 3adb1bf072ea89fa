/** Rule R7 of decision 0017: two attempts of a takeover may each keep another prefix of the WAL for the partitions that they hand over. */
import { expect, test } from "bun:test";
import { begin, end, rounds, start } from "../support/transaction-world.ts";

test("markers are appended when the decision is released, and the completion when the markers are", async () => {
  const broker = start();
  const { who } = await begin(broker);
  const listUnreleased = async () => {
    await rounds(20);
    const streams = [...broker.storage.streams.values()].filter(({ nextOffset, durableEndOffset }) => nextOffset > durableEndOffset);
    return streams.map(({ id }) => broker.metadata.image.getTopicById(id.topicId)?.name).sort();
  };
  broker.storage.isDurableAtOnce = false;
  void end(broker, who, true);
  expect(await listUnreleased()).toEqual(["__transaction_state"]);
  broker.storage.release();
  expect(await listUnreleased()).toEqual(["__consumer_offsets", "t"]);
  broker.storage.release();
  expect(await listUnreleased()).toEqual(["__transaction_state"]);
});

test("a partition is admitted to a transaction when the coordinator's record of it is released", async () => {
  const broker = start();
  const { who } = await begin(broker);
  const partitions = [{ topicName: "other", topicId: broker.metadata.addTopic("other").topicId, partition: 0 }];
  const admitted: string[] = [];
  broker.storage.isDurableAtOnce = false;
  for (const mode of ["add", "add", "verify"] as const) {
    broker.services.gate.verify({ transactionalId: "x", ...who, partitions, mode }).then(([code]) => code === 0 && admitted.push(mode));
    await rounds(20);
  }
  expect(admitted).toEqual([]);
  broker.storage.release();
  await rounds(20);
  expect(admitted).toEqual(["add", "add"]);
});
