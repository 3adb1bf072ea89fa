/**
 * Routes reads and writes of share-partition state to the share coordinator that stores it. A coordinator on this broker is called
 * directly. Calls to another broker are batched, with one request for each event-loop iteration.
 */
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import { SHARE_STATE_TOPIC } from "../../config/topics/topic-names.ts";
import { shardOfKey } from "../../coordinator/shard-of-key.ts";
import type {
  SharePartitionKey,
  ShareState,
  ShareStatePort,
  ShareStateRefusal,
  ShareSummary,
  StateChange,
  StateVersion,
  WindowHolder,
} from "../../coordinator/share-state-port.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { ShareStateCoordinator, StateError } from "./share-state-coordinator.ts";
import {
  type PackedCall,
  type PackedReply,
  packCall,
  packReply,
  SHARE_STATE,
  type StateCall,
  type StateReply,
  unpackCall,
  unpackReply,
} from "./state-calls.ts";
import { nameState } from "./stored-state.ts";

export interface ClusterShareStateOptions {
  readonly local: ShareStateCoordinator;
  /**
   * The connections to other brokers. Before this broker replies to another broker's request, it must confirm that it has not been failed
   * over. Otherwise it could answer from share state that another broker now owns.
   */
  readonly peers: Pick<PeerNetwork, "request" | "handle">;
  readonly metadata: Pick<ClusterMetadata, "image" | "readOn">;
  readonly clock: Clock;
  readonly nodeId: number;
  readonly onBug: (error: unknown) => void;
}

/** The timeout of a request to another broker. Callers retry a call that got no response. */
const ANSWER_WITHIN_MS = 10_000;
/**
 * Reads and writes of share state for the same broker are batched into one request, up to this estimated size. The unit is one range of
 * offsets, which takes about 12 bytes. So a request stays far below the size limit for messages between brokers.
 */
const MAX_REQUEST_RANGES = 100_000;

interface Outbox {
  readonly calls: PackedCall[];
  readonly answers: ((reply: StateReply) => void)[];
  weight: number;
}

export class ClusterShareState implements ShareStatePort {
  readonly #options: ClusterShareStateOptions;
  readonly #outboxes = new Map<number, Outbox>();

  constructor(options: ClusterShareStateOptions) {
    this.#options = options;
    options.peers.handle(SHARE_STATE, async (_from, calls) => {
      const replies = await Promise.all(calls.map((call) => this.#askHere(unpackCall(call))));
      return replies.map(packReply);
    });
  }

  async initialize(key: SharePartitionKey, stateEpoch: number, startOffset: number): Promise<"done" | ShareStateRefusal> {
    const { local, metadata } = this.#options;
    const isCreated = metadata.image.getTopic(SHARE_STATE_TOPIC) !== undefined;
    if (!isCreated && (await local.findCoordinator(nameState(key))) === "not-available") return "not-now";
    return this.#ask({ kind: "initialize", key, stateEpoch, startOffset });
  }

  read(key: SharePartitionKey, holder: WindowHolder): Promise<ShareState | ShareStateRefusal> {
    return this.#ask({ kind: "read", key, holder });
  }

  write(key: SharePartitionKey, holder: WindowHolder, version: StateVersion, change: StateChange): Promise<"done" | ShareStateRefusal> {
    return this.#ask({ kind: "write", key, holder, version, startOffset: change.startOffset, ranges: change.ranges });
  }

  async delete(key: SharePartitionKey, createdMs?: number): Promise<"done" | ShareStateRefusal> {
    const outcome = await this.#ask<"done">({ kind: "delete", key, createdMs });
    return outcome === "gone" || outcome === "not-initialized" ? "done" : outcome;
  }

  summarize(key: SharePartitionKey): Promise<ShareSummary | ShareStateRefusal> {
    return this.#ask({ kind: "summarize", key });
  }

  #ask<Value extends StateReply>(call: StateCall): Promise<Value | ShareStateRefusal> {
    return this.#route(call) as Promise<Value | ShareStateRefusal>;
  }

  #route(call: StateCall): Promise<StateReply> {
    const { metadata, nodeId } = this.#options;
    const topic = metadata.image.getTopic(SHARE_STATE_TOPIC);
    if (topic === undefined) return this.#askWithoutTopic(call);
    const owner = metadata.image.getPartition(topic.topicId, shardOfKey(nameState(call.key), topic.partitionCount))?.ownerNodeId ?? -1;
    if (owner < 0) return Promise.resolve("not-now");
    return owner === nodeId ? this.#askHere(call) : this.#askAt(owner, call);
  }

  async #askWithoutTopic(call: StateCall): Promise<StateReply> {
    const { metadata } = this.#options;
    if (call.kind === "initialize" || (await metadata.readOn()) === false) return "not-now";
    if (metadata.image.getTopic(SHARE_STATE_TOPIC) !== undefined) return this.#route(call);
    return metadata.image.getPartition(call.key.topicId, call.key.partition) === undefined ? "gone" : "not-initialized";
  }

  async #askHere(call: StateCall): Promise<StateReply> {
    const reply = await askCoordinator(this.#options.local, call);
    return reply === "not-coordinator" || reply === "loading" || reply === "not-available" ? "not-now" : reply;
  }

  #askAt(owner: number, call: StateCall): Promise<StateReply> {
    const outbox = this.#outboxes.get(owner) ?? this.#openOutbox(owner);
    const { promise, resolve } = Promise.withResolvers<StateReply>();
    outbox.calls.push(packCall(call));
    outbox.answers.push(resolve);
    outbox.weight += weigh(call);
    if (outbox.weight >= MAX_REQUEST_RANGES) this.#outboxes.delete(owner);
    return promise;
  }

  #openOutbox(owner: number): Outbox {
    const outbox: Outbox = { calls: [], answers: [], weight: 0 };
    this.#outboxes.set(owner, outbox);
    this.#options.clock.defer(() => {
      if (this.#outboxes.get(owner) === outbox) this.#outboxes.delete(owner);
      this.#send(owner, outbox).catch(this.#options.onBug);
    });
    return outbox;
  }

  async #send(owner: number, { calls, answers }: Outbox): Promise<void> {
    let replies: readonly PackedReply[] = [];
    try {
      replies = await this.#options.peers.request(owner, SHARE_STATE, calls, ANSWER_WITHIN_MS);
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
    }
    for (const [index, answer] of answers.entries()) answer(unpackReply(replies[index] ?? "not-now"));
  }
}

/**
 * Estimates how much a call adds to a request or its reply, in units of one offset range (about 12 bytes). A read counts as a third of a
 * full request, because its reply can be several megabytes.
 */
function weigh(call: StateCall): number {
  if (call.kind === "read") return MAX_REQUEST_RANGES / 3;
  return 20 + (call.key.groupId.length >> 1) + (call.kind === "write" ? call.ranges.length : 0);
}

function askCoordinator(local: ShareStateCoordinator, call: StateCall): Promise<StateReply | StateError> {
  switch (call.kind) {
    case "initialize":
      return local.initialize(call.key, call.stateEpoch, call.startOffset);
    case "read":
      return local.read(call.key, call.holder);
    case "write":
      return local.write(call.key, call.holder, call.version, call);
    case "delete":
      return local.delete(call.key, call.createdMs);
    case "summarize":
      return local.summarize(call.key);
  }
}
