/** An evacuation uploads the tail of a partition with a large producer state without loading that state. */
import { expect, test } from "bun:test";
import { createTopic, DEADLINE_MS } from "../../controller/cluster-harness.ts";
import { checkedBatch, type MovingBroker, MovingCluster, readAll, tryAppend } from "../moving-harness.ts";

const ALLOWED_BYTES = 4_096;
const MANY = 200;

/** Broker 1 is killed with an upload of `uploaded` producers, and a tail of three more. It starts again without opening its partition. */
async function crashWith(uploaded: number, { isCheckpointLate = false, tailValue = "v" } = {}) {
  const cluster = new MovingCluster();
  cluster.loadedStateBytes = ALLOWED_BYTES;
  const first = await cluster.start(1);
  const id = { topicId: await cluster.drive(createTopic(first.metadata, "t", 1)), partition: 0 };
  const heir = await cluster.start(2);
  const log = await cluster.drive(first.open(id.topicId, 0));
  const write = async (from: number, to: number, value = "v") => {
    for (let producer = from; producer < to; producer++) {
      expect(tryAppend(first, log, checkedBatch(producer, 0, value))?.kind).toBe("appended");
      if (producer % 20 === 0 || producer === to - 1) await cluster.drive(first.storage.whenDurable());
    }
  };
  await write(0, 1);
  await cluster.drive(first.storage.flushToObjects());
  if (isCheckpointLate) log.takeCheckpoint = () => undefined;
  await write(1, uploaded);
  await cluster.drive(first.storage.flushToObjects());
  await write(uploaded, uploaded + 3, tailValue);
  cluster.kill(1);
  const evacuator = await cluster.start(1, { opensRecovered: false });
  expect(evacuator.storage.isRecovering(id)).toBe(true);
  const evacuate = () => cluster.drive(evacuator.handOver.handOverIdle([id]));
  const openAtHeir = async () => {
    await cluster.drive(heir.metadata.reach(evacuator.metadata.image.slot));
    return cluster.drive(heir.open(id.topicId, 0));
  };
  return { cluster, id, heir, evacuator, evacuate, openAtHeir };
}

const listReplayed = ({ logger }: MovingBroker) =>
  logger.events.filter(({ event }) => event === "partition.opened").map(({ fields }) => fields?.batches);

test.each([
  { where: "in the checkpoint", isCheckpointLate: false, replayed: 3 },
  { where: "in the batches above the checkpoint", isCheckpointLate: true, replayed: MANY + 2 },
])("many producers $where are not loaded, and the new leader knows each retry", async ({ isCheckpointLate, replayed }) => {
  const { cluster, id, heir, evacuator, evacuate, openAtHeir } = await crashWith(MANY, { isCheckpointLate });
  expect((await evacuate()).moved).toEqual([id]);
  const log = await openAtHeir();
  expect({ evacuator: listReplayed(evacuator), heir: listReplayed(heir) }).toEqual({ evacuator: [], heir: [replayed] });
  expect(await cluster.drive(readAll(log))).toHaveLength(MANY + 3);
  for (const producer of [0, MANY - 1, MANY + 2])
    expect(tryAppend(heir, log, checkedBatch(producer, 0, "v"))).toMatchObject({ kind: "duplicate", baseOffset: producer });
});

test.each([
  { what: "a small state", uploaded: 5, tailValue: "v" },
  { what: "a state that is small beside its tail", uploaded: 100, tailValue: "v".repeat(3_000) },
])("$what is loaded, so the new leader replays nothing", async ({ uploaded, tailValue }) => {
  const { heir, evacuator, evacuate, openAtHeir } = await crashWith(uploaded, { tailValue });
  await evacuate();
  await openAtHeir();
  expect({ evacuator: listReplayed(evacuator), heir: listReplayed(heir) }).toEqual({ evacuator: [3], heir: [0] });
});

test("an evacuation that is killed during the upload is repeated with the same records", async () => {
  const { cluster, id, heir, evacuator } = await crashWith(MANY);
  const flushing = Promise.withResolvers<void>();
  evacuator.storage.flushStreams = () => {
    flushing.resolve();
    return new Promise(() => {});
  };
  void evacuator.handOver.handOverIdle([id]);
  await cluster.drive(flushing.promise);
  cluster.kill(1);
  const second = await cluster.start(1, { opensRecovered: false });
  expect((await cluster.drive(second.handOver.handOverIdle([id]))).moved).toEqual([id]);
  await cluster.drive(heir.metadata.reach(second.metadata.image.slot));
  expect(await cluster.drive(readAll(await cluster.drive(heir.open(id.topicId, 0))))).toHaveLength(MANY + 3);
});

/** Runs `meanwhile` while the evacuator reads the size of the checkpoint. */
function duringSizeRead({ storage }: MovingBroker, meanwhile: () => Promise<unknown>): void {
  const readCheckpointSize = storage.readCheckpointSize.bind(storage);
  storage.readCheckpointSize = async (id) => {
    const bytes = await readCheckpointSize(id);
    await meanwhile();
    return bytes;
  };
}

test("a partition that is opened while the size of its checkpoint is read is handed over with that log", async () => {
  const { cluster, id, heir, evacuator, evacuate, openAtHeir } = await crashWith(MANY);
  duringSizeRead(evacuator, () => evacuator.open(id.topicId, 0));
  expect((await evacuate()).moved).toEqual([id]);
  const log = await openAtHeir();
  expect({ evacuator: listReplayed(evacuator), heir: listReplayed(heir) }).toEqual({ evacuator: [3], heir: [0] });
  expect(await cluster.drive(readAll(log))).toHaveLength(MANY + 3);
});

test("a topic that is deleted while the size of its checkpoint is read does not end the evacuation", async () => {
  const { id, evacuator, evacuate } = await crashWith(MANY);
  duringSizeRead(evacuator, () => evacuator.metadata.deleteTopics([id.topicId], DEADLINE_MS));
  expect((await evacuate()).moved).toEqual([]);
  expect(evacuator.metadata.image.getTopicById(id.topicId)).toBeUndefined();
});
