/**
 * The one client that changes compacted topics while others write and read them: it forks them at an offset, a time or the end, forks forks, restores what log compaction has removed, changes `cleanup.policy`, deletes
 * records, and deletes topics of which others were made.
 */
import { FORK_AT, FORK_COMPLETE_FROM, FORK_SOURCE, FORK_UNCLEANED } from "../../../../src/config/fork-settings.ts";
import {
  type CreateTopicsResponse,
  createTopicsApi,
  newCreatableTopic,
  newCreatableTopicConfig,
  newCreateTopicsRequest,
} from "../../../../src/protocol/messages/create-topics.ts";
import {
  deleteRecordsApi,
  newDeleteRecordsPartition,
  newDeleteRecordsRequest,
  newDeleteRecordsTopic,
} from "../../../../src/protocol/messages/delete-records.ts";
import { deleteTopicsApi, newDeleteTopicState, newDeleteTopicsRequest } from "../../../../src/protocol/messages/delete-topics.ts";
import {
  type IncrementalAlterConfigsResponse,
  incrementalAlterConfigsApi,
  newAlterableConfig,
  newAlterConfigsResource,
  newIncrementalAlterConfigsRequest,
} from "../../../../src/protocol/messages/incremental-alter-configs.ts";
import { ChangelogLog, type ChangelogModel, ChangelogTopic } from "../../checkers/changelog-model.ts";
import { pickWeighted } from "../../faults/nemesis.ts";
import type { ClientPlace } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import type { ChangelogReader } from "./changelog-reader.ts";

const MAX_TOPICS = 4;
const LARGEST_PAUSE_MS = 2_000;
const TIMEOUT_MS = 8_000;
const TOPIC_RESOURCE = 2;
const UNKNOWN_TOPIC = 3;
const TOPIC_EXISTS = 36;
const INVALID_REQUEST = 42;
const POLICY_VIOLATION = 44;
/** Cuts are this far below the end at most: what lies deeper was compacted. */
const DEEPEST_CUT = 60;
/** Times a fork is tried again where it is said to be possible. */
const MAX_REFUSALS = 3;
const RETENTION_MS = 12_000;
/** Retention divides what log compaction and merges write into ranges. */
const POLICIES = ["compact", "delete", "compact,delete", "compact,delete"];

const ACTIONS = { fork: 5, restore: 3, changePolicy: 3, deleteRecords: 3, deleteTopic: 3 };

export class ChangelogOperator {
  private readonly place: ClientPlace;
  private readonly model: ChangelogModel;
  private readonly reader: ChangelogReader;
  private readonly channel: TxnChannel;
  private forkCount = 0;
  private isStopping = false;

  /** `reader` asks for offsets, and looks at what was changed. */
  constructor(place: ClientPlace, model: ChangelogModel, reader: ChangelogReader) {
    this.place = place;
    this.model = model;
    this.reader = reader;
    this.channel = new TxnChannel(place);
  }

  stop(): void {
    this.isStopping = true;
  }

  /** `leisure`: as in `Scenario`. */
  async run(leisure: number): Promise<void> {
    const { random, clock } = this.place.process;
    while (!this.isStopping) {
      await clock.sleep(random.nextFloat() * LARGEST_PAUSE_MS * leisure);
      const topic = random.pick(this.model.topics);
      switch (pickWeighted(random, ACTIONS)) {
        case "fork":
          if (this.model.topics.length < MAX_TOPICS) await this.fork(topic, false);
          break;
        case "restore":
          if (this.model.topics.length < MAX_TOPICS) await this.fork(topic, true);
          break;
        case "changePolicy":
          await this.changePolicy(topic, random.pick(POLICIES));
          break;
        case "deleteRecords":
          await this.deleteRecords(random.pick(topic.logs));
          break;
        case "deleteTopic":
          if (this.model.topics.length > 1) await this.deleteTopic(topic);
          break;
      }
    }
    this.reader.close();
    this.channel.close();
  }

  private async fork(source: ChangelogTopic, isUncleaned: boolean): Promise<void> {
    const { random } = this.place.process;
    const usualPolicy = isUncleaned ? "delete" : source.policy;
    const policy = random.chance(50) ? usualPolicy : random.pick(POLICIES);
    const retentionMs = random.chance(50) ? RETENTION_MS : -1;
    const points: string[] = [];
    for (const log of source.logs) points.push(await this.pickPoint(log));
    for (let refusals = 0; refusals <= MAX_REFUSALS; refusals++) {
      const name = `fork-${++this.forkCount}`;
      const settings = {
        [FORK_SOURCE]: source.name,
        [FORK_AT]: points.join(","),
        [FORK_UNCLEANED]: String(isUncleaned),
        "cleanup.policy": policy,
        "retention.ms": String(retentionMs),
      };
      const configs = Object.entries(settings).map(([key, value]) => newCreatableTopicConfig({ name: key, value }));
      const wanted = newCreatableTopic({ name, numPartitions: -1, replicationFactor: -1, configs });
      const request = newCreateTopicsRequest({ topics: [wanted], timeoutMs: TIMEOUT_MS });
      const codesOf = ({ topics }: CreateTopicsResponse): number[] => topics.map(({ errorCode }) => errorCode);
      const { answer } = await this.channel.ask(undefined, "fork", createTopicsApi, 7, request, codesOf);
      const [result] = answer.topics;
      const offsetsOf = (setting: string) =>
        result?.configs
          ?.find((config) => config.name === setting)
          ?.value?.split(",")
          .map(Number);
      const ends = offsetsOf(FORK_AT);
      if (result?.errorCode === 0 && ends !== undefined) {
        // The fork begins where the source began then.
        for (const log of source.logs) await this.reader.readStart(log);
        this.place.process.scheduler.remember(`${source.name} is ${isUncleaned ? "restored" : "forked"} as ${name} at ${ends.join(",")}`);
        this.add(new ChangelogTopic(name, policy, retentionMs), source, ends, offsetsOf(FORK_COMPLETE_FROM));
        return;
      }
      if (result?.errorCode === TOPIC_EXISTS) {
        // An earlier try has made it, and its answer was lost: nobody knows where it was cut.
        await this.requestDeletion(name);
        continue;
      }
      if (isUncleaned && result?.errorMessage?.startsWith("Nothing can be restored") === true) return this.place.done("restore-refused");
      const [, partition, first] = /^Partition .*-(\d+) is no longer complete below offset (\d+),/.exec(result?.errorMessage ?? "") ?? [];
      if (result?.errorCode !== INVALID_REQUEST || partition === undefined || first === undefined) {
        const said = `${result?.errorCode} (${result?.errorMessage})`;
        this.place.history.find("unexpected-error", `a fork of ${source.name} at ${points.join(",")} was answered with error ${said}`);
        return;
      }
      this.place.done("fork-refused");
      points[Number(partition)] = first;
    }
  }

  private add(fork: ChangelogTopic, source: ChangelogTopic, ends: readonly number[], completeFrom: readonly number[] | undefined): void {
    if (completeFrom !== undefined) this.place.done("restore");
    if (fork.policy === "delete") fork.keptSinceMs = this.place.history.nowMs;
    for (const [partition, log] of source.logs.entries())
      fork.logs.push(
        new ChangelogLog(fork, partition, this.model, {
          source: log,
          endOffset: ends[partition]!,
          completeFrom: completeFrom?.[partition],
        }),
      );
    this.model.topics.push(fork);
  }

  /** As the setting has it: an offset, or with "+" everything from there on. */
  private async pickPoint(log: ChangelogLog): Promise<string> {
    const { random } = this.place.process;
    const end = log.knownEnd;
    if (random.chance(40)) return `${end}+`;
    const offset = Math.max(log.startOffset, end - random.nextInt(DEEPEST_CUT));
    const timestampMs = log.getAt(offset)?.timestampMs;
    if (timestampMs === undefined || random.chance(50)) return String(offset);
    const found = await this.reader.listOffset(log, BigInt(timestampMs));
    return found === undefined || found.offset < 0 ? `${end}+` : String(found.offset);
  }

  private async changePolicy(topic: ChangelogTopic, policy: string): Promise<void> {
    this.place.process.scheduler.remember(`${topic.name} gets cleanup.policy=${policy}`);
    topic.keptSinceMs = undefined;
    topic.policy = policy;
    const configs = [newAlterableConfig({ name: "cleanup.policy", configOperation: 0, value: policy })];
    const resources = [newAlterConfigsResource({ resourceType: TOPIC_RESOURCE, resourceName: topic.name, configs })];
    const request = newIncrementalAlterConfigsRequest({ resources });
    const codesOf = ({ responses }: IncrementalAlterConfigsResponse): number[] => responses.map(({ errorCode }) => errorCode);
    const { answer, isRepeated } = await this.channel.ask(undefined, "alter-configs", incrementalAlterConfigsApi, 1, request, codesOf);
    topic.mayChangeLate ||= isRepeated;
    for (const { errorCode, errorMessage } of answer.responses)
      if (errorCode !== 0) this.find(topic, `a change of its policy was answered with error ${errorCode} (${errorMessage})`);
    if (policy !== "delete" || topic.mayChangeLate) return;
    topic.keptSinceMs = this.place.history.nowMs;
    topic.isKeptKnown = this.place.followLog();
    // What is there now must stay, also when a run of log compaction is under way.
    for (const log of topic.logs) await this.reader.readChangelog(log, log.startOffset, false);
  }

  private async deleteRecords(log: ChangelogLog): Promise<void> {
    const { random } = this.place.process;
    const offset = log.startOffset + random.nextInt(Math.max(log.knownEnd - log.startOffset, 0) + 1);
    log.deletedEnd = Math.max(log.deletedEnd, offset);
    const partitions = [newDeleteRecordsPartition({ partitionIndex: log.partition, offset: BigInt(offset) })];
    const request = newDeleteRecordsRequest({ topics: [newDeleteRecordsTopic({ name: log.topic, partitions })], timeoutMs: TIMEOUT_MS });
    const { answer, isCurrent } = await this.channel.ask(log, "delete-records", deleteRecordsApi, 2, request, ({ topics }) =>
      topics.flatMap((topic) => topic.partitions.map(({ errorCode }) => errorCode)),
    );
    const result = answer.topics[0]?.partitions[0];
    if (result?.errorCode === POLICY_VIOLATION) return this.place.done("delete-records-refused");
    if (result?.errorCode !== 0) this.find(log.of, `DeleteRecords up to ${offset} was answered with error ${result?.errorCode}`);
    else if (isCurrent) log.noteStart(Number(result.lowWatermark));
  }

  /** Not before writers are done with it; readers may be in the middle. */
  private async deleteTopic(topic: ChangelogTopic): Promise<void> {
    const { clock } = this.place.process;
    topic.isLeaving = true;
    while (this.model.isWritten(topic)) await clock.sleep(20);
    topic.isGone = true;
    this.model.topics.splice(this.model.topics.indexOf(topic), 1);
    await this.requestDeletion(topic.name);
  }

  private async requestDeletion(name: string): Promise<void> {
    const request = newDeleteTopicsRequest({ topics: [newDeleteTopicState({ name })], timeoutMs: TIMEOUT_MS });
    for (;;) {
      const { answer, isCurrent } = await this.channel.ask(undefined, "delete-topic", deleteTopicsApi, 6, request, ({ responses }) =>
        // It is gone when an earlier try has deleted it.
        responses.map(({ errorCode }) => (errorCode === UNKNOWN_TOPIC ? 0 : errorCode)),
      );
      if (answer.responses[0]?.errorCode === 0 || isCurrent) return;
      await this.channel.turnAway();
    }
  }

  private find(topic: ChangelogTopic, detail: string): void {
    this.place.history.find("unexpected-error", `${topic.name}: ${detail}`);
  }
}
