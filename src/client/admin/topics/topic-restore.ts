/** The requests of `weir restore --topic` (`protocol/topics/restore-call.ts`). Each method retries, and rejects with a Trouble. */
import { nonRetryable } from "../../../base/trouble.ts";
import { RESTORE_SETTING } from "../../../config/topic-settings.ts";
import { ConfigResourceType } from "../../../protocol/config-resource.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../../protocol/messages/offset-commit.ts";
import {
  RESTORE_CALL,
  type RestoreAnswer,
  type RestoredSettings,
  type RestorePiece,
  type RestoreRequest,
} from "../../../protocol/topics/restore-call.ts";
import type { ClientConnection } from "../../client-connection.ts";
import { expectNone } from "../../client-troubles.ts";
import { byLeader } from "../../consumer.ts";
import type { KafkaClient, TopicInfo } from "../../kafka-client.ts";
import { askBroker } from "../../own-calls.ts";
import { describeConfigs } from "../configs.ts";

type Beginning = Omit<Extract<RestoreRequest, { readonly verb: "begin" }>, "verb" | "name">;

/**
 * Returns the names of those `topics` that are being restored from a backup. It finds only topics whose settings this user may describe. It
 * does not retry.
 */
export async function listRestoring(client: KafkaClient, topics: readonly TopicInfo[]): Promise<readonly string[]> {
  const names = topics.map(({ name }) => name);
  const results = await describeConfigs(await client.any(), ConfigResourceType.TOPIC, names, [RESTORE_SETTING]);
  const marked = results.filter(({ configs }) => configs.some(({ name, value }) => name === RESTORE_SETTING && Boolean(value)));
  return marked.map(({ resourceName }) => resourceName);
}

/** Ends the pause of retention in a restored cluster. Resolves with the number of topics whose retention was paused. */
export function applyRetention(client: KafkaClient): Promise<number> {
  return client.retrying(async () => {
    const answer = await askBroker(await client.controller(), RESTORE_CALL, { verb: "apply-retention" }, "the retention was not applied");
    if (answer?.topics !== undefined) return answer.topics;
    throw nonRetryable("unsupported-version", "the broker cannot pause retention", "it must be Weir 0.8.0 or later");
  });
}

export class TopicRestore {
  readonly name: string;
  readonly #client: KafkaClient;
  #topicId = "";
  /** The cached partition leaders. They are dropped after each failure. */
  #owners: TopicInfo | undefined;

  constructor(client: KafkaClient, name: string) {
    this.#client = client;
    this.name = name;
  }

  describe(): Promise<RestoreAnswer> {
    return this.#askController({ verb: "describe", name: this.name });
  }

  async begin(beginning: Beginning): Promise<NonNullable<RestoreAnswer["retention"]>> {
    const { topicId, retention } = await this.#askController({ verb: "begin", name: this.name, ...beginning });
    this.#topicId = topicId!;
    return retention!;
  }

  /**
   * Sends records or producer state from the backup to the leaders of the restored topic. Each of `pieces` is for one partition. Resolves
   * with that partition's new log end offset for each piece.
   */
  send(verb: "append" | "checkpoint", pieces: readonly RestorePiece[]): Promise<readonly number[]> {
    const client = this.#client;
    return client.retrying(async () => {
      const owners = this.#owners ?? (await client.owners([this.name]))[0]!;
      this.#owners = undefined;
      const ends = new Map<RestorePiece, number>();
      const isWanted = (partition: number): boolean => pieces.some((piece) => piece.partition === partition);
      const requests = Array.from(byLeader(owners, isWanted), async ([leaderId, led]) => {
        const own = pieces.filter(({ partition }) => led.includes(partition));
        const { endOffsets } = await this.#ask(await client.broker(leaderId), { verb, topicId: this.#topicId, pieces: own });
        for (const [at, piece] of own.entries()) ends.set(piece, endOffsets![at]!);
      });
      await Promise.all(requests);
      this.#owners = owners;
      return pieces.map((piece) => ends.get(piece) ?? 0);
    });
  }

  async finish(endOffsets: readonly number[], settings: RestoredSettings): Promise<void> {
    await this.#askController({ verb: "finish", topicId: this.#topicId, endOffsets, settings });
  }

  /** Commits a consumer group's offsets for the restored topic. It fails if the group has members. */
  commitOffsets(groupId: string, offsets: readonly { partition: number; offset: bigint; metadata: string }[]): Promise<void> {
    const partitions = offsets.map(({ partition, offset, metadata }) =>
      newOffsetCommitRequestPartition({ partitionIndex: partition, committedOffset: offset, committedMetadata: metadata }),
    );
    const request = newOffsetCommitRequest({ groupId, topics: [newOffsetCommitRequestTopic({ name: this.name, partitions })] });
    return this.#client.retrying(async () => {
      const answer = await (await this.#client.coordinator(groupId)).request(offsetCommitApi, request, { max: 9 });
      for (const { errorCode } of answer.topics[0]?.partitions ?? []) {
        if (errorCode === ErrorCodes.UNKNOWN_MEMBER_ID) throw nonRetryable("group-active", `group ${groupId} has members`);
        expectNone(errorCode, `group ${groupId}`);
      }
    });
  }

  #askController(request: RestoreRequest): Promise<RestoreAnswer> {
    return this.#client.retrying(async () => this.#ask(await this.#client.controller(), request));
  }

  async #ask(broker: ClientConnection, request: RestoreRequest): Promise<RestoreAnswer> {
    const answer = await askBroker(broker, RESTORE_CALL, request, `topic ${this.name} was not restored`);
    if (answer !== undefined) return answer;
    throw nonRetryable("unsupported-version", "the broker cannot restore one topic", "it must be Weir");
  }
}
