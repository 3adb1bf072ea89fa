/**
 * A broker that is stopped (SIGSTOP) and wakes. A client has kept its connection, and has sent one request of each kind while the broker slept and others
 * changed the cluster. Each answer must be an error, or true after those changes.
 */
import { describe, expect } from "bun:test";
import { readFileSync } from "node:fs";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../src/protocol/messages/find-coordinator.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../src/protocol/messages/metadata.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../src/protocol/messages/offset-commit.ts";
import { newOffsetFetchRequest, newOffsetFetchRequestTopic, offsetFetchApi } from "../../src/protocol/messages/offset-fetch.ts";
import type { KafkaConnection } from "../support/kafka-connection.ts";
import {
  createTopicRaw,
  deleteTopicRaw,
  fetchAll,
  fetchRecords,
  listOffset,
  type Produced,
  produceValues,
  readMetadata,
} from "../support/raw-client.ts";
import { hasTool, isRoot, testIf } from "../support/tools.ts";
import { hasWeir, type WeirProcess, weirMissing } from "../support/weir-process.ts";
import { BrokerPair, until } from "./broker-pair.ts";

const SLEEPER = 1;
const OTHER = 2;
const LATEST = -1n;
/** A shorter stop is a delay as the network has them too. */
const STOP_MS = 3_500;

/** False: the process has been ended meanwhile. */
function wake(pid: number): boolean {
  try {
    return process.kill(pid, "SIGCONT");
  } catch {
    return false;
  }
}

/** Of the broker itself, where a wrapper has started it as its child. */
function findPid({ pid }: WeirProcess, isWrapped: boolean): number {
  return isWrapped ? Number(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim()) : pid;
}

const findCoordinator = async (connection: KafkaConnection, key: string): Promise<number> =>
  (await connection.request(findCoordinatorApi, 2, newFindCoordinatorRequest({ key }))).nodeId;

async function commit(connection: KafkaConnection, groupId: string, topic: string, offset: bigint): Promise<number | undefined> {
  const partitions = [newOffsetCommitRequestPartition({ committedOffset: offset })];
  const topics = [newOffsetCommitRequestTopic({ name: topic, partitions })];
  const answer = await connection.request(offsetCommitApi, 7, newOffsetCommitRequest({ groupId, topics }));
  return answer.topics[0]?.partitions[0]?.errorCode;
}

async function readCommitted(connection: KafkaConnection, groupId: string, topic: string) {
  const topics = [newOffsetFetchRequestTopic({ name: topic, partitionIndexes: [0] })];
  const answer = await connection.request(offsetFetchApi, 5, newOffsetFetchRequest({ groupId, topics }));
  return { errorCode: answer.errorCode, offset: answer.topics[0]?.partitions[0]?.committedOffset };
}

interface Prepared {
  readonly pid: number;
  readonly kept: KafkaConnection;
  readonly other: KafkaConnection;
  readonly group: string;
}

/** "kept" and "again" have their only partition on the broker that will sleep, and so has the group its coordinator. */
async function prepare(pair: BrokerPair, isWrapped: boolean): Promise<Prepared> {
  const kept = await pair.connect(SLEEPER);
  const other = await pair.connect(OTHER);
  for (const topic of ["kept", "again"]) {
    await pair.createTopicOn(SLEEPER, topic);
    expect((await produceValues(kept, topic, 0, ["before"])).errorCode).toBe(0);
  }
  let number = 0;
  const group = await until(`a group is coordinated by broker ${SLEEPER}`, async () => {
    const name = `group-${number++}`;
    return (await findCoordinator(kept, name)) === SLEEPER ? name : undefined;
  });
  await until("the coordinator takes offsets", async () => ((await commit(kept, group, "kept", 1n)) === 0 ? true : undefined));
  return { pid: findPid(pair.getBroker(SLEEPER), isWrapped), kept, other, group };
}

/** Sends one request of each kind to the broker that sleeps; what it answers, undefined where it closes the connection. */
function askAll(connection: KafkaConnection, group: string) {
  const topics = ["kept", "again"].map((name) => newMetadataRequestTopic({ name }));
  const ask = <Answer>(answer: Promise<Answer>): Promise<Answer | undefined> => answer.catch(() => undefined);
  return {
    produced: ask<Produced>(produceValues(connection, "kept", 0, ["asleep"])),
    producedAgain: ask<Produced>(produceValues(connection, "again", 0, ["asleep"])),
    fetched: ask(fetchRecords(connection, "kept", 0, 0)),
    latest: ask(listOffset(connection, "kept", 0, LATEST)),
    latestAgain: ask(listOffset(connection, "again", 0, LATEST)),
    metadata: ask(connection.request(metadataApi, 12, newMetadataRequest({ topics }))),
    committed: ask(readCommitted(connection, group, "kept")),
    coordinator: ask(findCoordinator(connection, group)),
  };
}

describe("a broker that was stopped answers nothing that is not true any more", () => {
  testIf(hasWeir, weirMissing)(
    "others have taken its partitions",
    async () => {
      await using pair = await BrokerPair.start();
      const { pid, kept, other, group } = await prepare(pair, false);
      process.kill(pid, "SIGSTOP");
      await until("the other broker leads and coordinates", async () => {
        const isTaken = (await produceValues(other, "kept", 0, ["since"])).errorCode === 0;
        return isTaken && (await commit(other, group, "kept", 2n)) === 0 ? true : undefined;
      });
      const end = (await fetchAll(other, "kept", 0)).length;
      const asked = askAll(kept, group);
      // Others end a stopped process before they take its partitions, so that nothing is answered at all.
      wake(pid);
      for (const answer of Object.values(asked)) expect(await answer).toBeUndefined();
      expect((await fetchAll(other, "kept", 0)).length).toBe(end);
      expect(await readCommitted(other, group, "kept")).toEqual({ errorCode: 0, offset: 2n });
    },
    300_000,
  );

  // As in a container of its own: the others cannot end it, and its partitions wait for it.
  const canIsolate = hasWeir && isRoot && hasTool("unshare");
  testIf(canIsolate, "needs dist/weir, root and unshare")(
    "nobody could take its partitions, and others have changed the cluster",
    async () => {
      await using pair = await BrokerPair.start({ wrapper: ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"] });
      const { pid, kept, other, group } = await prepare(pair, true);
      process.kill(pid, "SIGSTOP");
      await until('"again" is deleted', async () => ((await deleteTopicRaw(other, "again")) === 0 ? true : undefined));
      await until('"again" is created', async () => ((await createTopicRaw(other, "again")).errorCode === 0 ? true : undefined));
      const created = (await readMetadata(other, ["again"])).topics[0];
      await Bun.sleep(STOP_MS);
      const asked = askAll(kept, group);
      expect(wake(pid)).toBe(true);

      const metadata = await asked.metadata;
      expect(metadata?.topics.find((topic) => topic.name === "again")?.topicId).toBe(created?.topicId ?? "");
      expect(await asked.coordinator).toBe(SLEEPER);
      expect(await asked.committed).toEqual({ errorCode: 0, offset: 1n });
      const producedAgain = await asked.producedAgain;
      const latestAgain = await asked.latestAgain;
      const isLeader = created?.partitions[0]?.leaderId === SLEEPER;
      expect({ produced: producedAgain?.errorCode === 0, known: latestAgain?.errorCode === 0 }).toEqual({
        produced: isLeader,
        known: isLeader,
      });
      const again = await fetchAll(isLeader ? kept : other, "again", 0);
      expect(again.map(({ value }) => `${value}`)).toEqual(isLeader ? ["asleep"] : []);
      // Its own partition is where it was.
      expect(await asked.produced).toEqual({ errorCode: 0, baseOffset: 1 });
      expect((await asked.latest)?.offset).toBe(2n);
      expect((await fetchAll(kept, "kept", 0)).map(({ value }) => `${value}`)).toEqual(["before", "asleep"]);
    },
    300_000,
  );
});
