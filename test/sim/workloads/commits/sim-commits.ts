/**
 * Clients that commit as a consumer with `commitAsync` does, each for a group of its own. They send commits, heartbeats and OffsetFetch
 * requests on one connection without waiting for responses. `checkers/commit-model.ts` checks what the reads return.
 */
import { READ_IN_STEPS_FROM_BYTES } from "../../../../src/protocol/lists/read-lists.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../../src/protocol/messages/find-coordinator.ts";
import { heartbeatApi, newHeartbeatRequest } from "../../../../src/protocol/messages/heartbeat.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../../../src/protocol/messages/offset-commit.ts";
import { newOffsetFetchRequest, newOffsetFetchRequestTopic, offsetFetchApi } from "../../../../src/protocol/messages/offset-fetch.ts";
import { CommitModel } from "../../checkers/commit-model.ts";
import { ConnectionLost, type SimConnection } from "../sim-client.ts";
import { type ClientPlace, createSimTopic, insist, RETRIABLE } from "../sim-clients.ts";
import type { Workload, WorkloadContext } from "../workload.ts";

const TOPIC = "committed";
const MAX_IN_FLIGHT = 30;
const READ_PERCENT = 12;
const HEARTBEAT_PERCENT = 4;
/** Of the commits. A large one is decoded in turns, so a small one behind it could pass it. */
const LARGE_PERCENT = 1;
/** They make a commit large, and are rejected because the topic has one partition. Each takes 18 bytes. */
const UNKNOWN_PARTITIONS = Array.from({ length: READ_IN_STEPS_FROM_BYTES / 16 }, (_, index) =>
  newOffsetCommitRequestPartition({ partitionIndex: 1 + index, committedMetadata: "" }),
);
/** Of the connections. These commit while their coordinator loads. */
const MEETS_LOAD_PERCENT = 30;
const LOADING = 14;
const UNKNOWN_MEMBER_ID = 25;

/** Checks a response and returns its error code. These run in the order of the requests. */
type Check = () => number;

export class SimCommits implements Workload {
  readonly #context: WorkloadContext;
  readonly #models: readonly CommitModel[];
  #isStopping = false;

  constructor(context: WorkloadContext, clientCount: number) {
    this.#context = context;
    this.#models = Array.from({ length: clientCount }, (_, index) => new CommitModel(`async-${index}`, context.history));
  }

  prepare(driver: ClientPlace): Promise<void> {
    return createSimTopic(driver, TOPIC, 1);
  }

  start(): void {
    for (const [index, model] of this.#models.entries()) {
      const place = this.#context.lasting("committer", index);
      this.#context.begin(
        `committer-${index}`,
        insist(place, (connection) => this.#commitOver(place, connection, model), model),
      );
    }
  }

  stop(): void {
    this.#isStopping = true;
  }

  async checkAfterRestart(driver: ClientPlace): Promise<void> {
    for (const model of this.#models) await insist(driver, (connection) => readFirst(driver, connection, model), model);
  }

  async #commitOver(place: ClientPlace, connection: SimConnection, model: CommitModel): Promise<void> {
    const { random } = place.process;
    const open: Promise<Check>[] = [];
    let isRejected = false;
    const checkOldest = async (): Promise<void> => {
      const errorCode = (await open.shift()!)();
      place.done("async-commit");
      // As Java does, the client stays with a coordinator that loads.
      isRejected ||= errorCode !== 0 && errorCode !== LOADING;
      if (errorCode !== 0 && !RETRIABLE.has(errorCode))
        place.history.find("unexpected-error", `a request of ${model.groupId} was answered with error ${errorCode}`);
    };
    await readFirst(place, connection, model, random.chance(MEETS_LOAD_PERCENT));
    try {
      while (!this.#isStopping && !isRejected) {
        await place.pace.next();
        const send = random.chance(READ_PERCENT) ? read : random.chance(HEARTBEAT_PERCENT) ? heartbeat : commit;
        open.push(send(place, connection, model));
        open.at(-1)!.catch(() => {});
        while (open.length >= MAX_IN_FLIGHT || (open.length > 0 && Bun.peek.status(open[0]) !== "pending")) await checkOldest();
      }
      while (open.length > 0) await checkOldest();
    } finally {
      model.endConnection();
    }
    if (isRejected) throw new ConnectionLost("again");
  }
}

/** A new connection reads before it commits, because its commits would hide a lost one. `mayMeetLoad`: it does not wait for a load to end. */
async function readFirst(place: ClientPlace, connection: SimConnection, model: CommitModel, mayMeetLoad = false): Promise<void> {
  await connection.request(findCoordinatorApi, 2, newFindCoordinatorRequest({ key: model.groupId, keyType: 0 }));
  const errorCode = (await read(place, connection, model))();
  if (errorCode === 0 || (errorCode === LOADING && mayMeetLoad)) return;
  await place.process.clock.sleep(50);
  throw new ConnectionLost("again");
}

async function commit(place: ClientPlace, connection: SimConnection, model: CommitModel): Promise<Check> {
  const offset = model.send();
  const own = newOffsetCommitRequestPartition({ partitionIndex: 0, committedOffset: BigInt(offset), committedMetadata: "" });
  const partitions = place.process.random.chance(LARGE_PERCENT) ? [own, ...UNKNOWN_PARTITIONS] : [own];
  const request = newOffsetCommitRequest({ groupId: model.groupId, topics: [newOffsetCommitRequestTopic({ name: TOPIC, partitions })] });
  const { errorCode } = (await connection.request(offsetCommitApi, 7, request)).topics[0]!.partitions[0]!;
  return () => {
    model.answer(offset, errorCode === 0);
    return errorCode;
  };
}

async function read(place: ClientPlace, connection: SimConnection, model: CommitModel): Promise<Check> {
  const { groupId, lastSent } = model;
  const wasCurrent = place.isCurrent(connection.host, model);
  const topics = [newOffsetFetchRequestTopic({ name: TOPIC, partitionIndexes: [0] })];
  const answer = await connection.request(offsetFetchApi, 7, newOffsetFetchRequest({ groupId, topics }));
  // A coordinator that was replaced and does not know it yet has missed what came after.
  const mustKnow = place.confirmsAnswers || (wasCurrent && place.isCurrent(connection.host, model));
  return () => {
    const partition = answer.topics[0]?.partitions[0];
    const errorCode = answer.errorCode || partition!.errorCode;
    if (errorCode === 0 && mustKnow) model.read(Number(partition!.committedOffset), lastSent);
    return errorCode;
  };
}

/** The group has no members, so the heartbeat only takes its place between the commits. */
async function heartbeat(_place: ClientPlace, connection: SimConnection, { groupId }: CommitModel): Promise<Check> {
  const { errorCode } = await connection.request(heartbeatApi, 3, newHeartbeatRequest({ groupId, generationId: 1, memberId: "nobody" }));
  return () => (errorCode === UNKNOWN_MEMBER_ID ? 0 : errorCode);
}
