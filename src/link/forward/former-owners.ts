/**
 * The leader of a linked partition forwards produced batches to the link's source cluster. A promotion must wait while such a batch may
 * still arrive there. So after a leader change, the new leader asks the former one about its batches. Until it has the answer, it assumes
 * that some may still arrive. A broker that has just started assumes the same. If the former leader has no unacknowledged batch, the wait
 * ends at once.
 */
import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { findCopy, LINKED_TOPICS } from "../../metadata/topics/copied-topics.ts";
import type { Ownership } from "../../partition/ownership.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { StreamId } from "../../storage/types.ts";
import type { Forwarder } from "./forwarder.ts";
import { UNKNOWN_OUTCOME_MS } from "./unknown-outcomes.ts";

export interface FormerOwnersOptions {
  readonly nodeId: number;
  readonly metadata: Pick<BrokerMetadata, "image" | "onChange" | "reach">;
  readonly ownership: Pick<Ownership, "onChange">;
  readonly peers: Pick<PeerNetwork, "handle" | "request">;
  readonly forwarder: Pick<Forwarder, "inheritUnknownOutcome" | "getHandedDoubtMs">;
  readonly clock: Clock;
  readonly onBug: (error: unknown) => void;
}

interface OutcomesRequest {
  readonly partitions: readonly StreamId[];
  /** The position in the metadata log at which the caller became the leader of these partitions. */
  readonly slot: number;
}

/**
 * The new leader of linked partitions sends this request to their former leader. The former leader may have forwarded batches to the source
 * cluster. For each partition, the response says for how many more milliseconds such a batch may still arrive there.
 */
export const LINK_DOUBTS = peerCall<OutcomesRequest, readonly number[]>("link-doubts");

const ANSWER_WITHIN_MS = 2_000;

export class FormerOwners {
  readonly #options: FormerOwnersOptions;
  /** The cluster metadata before the latest change. When this broker becomes a partition's leader, the former leader is looked up here. */
  #before: ImageView;

  constructor(options: FormerOwnersOptions) {
    const { metadata, ownership, peers, forwarder } = options;
    this.#options = options;
    this.#before = metadata.image;
    for (const topicId of LINKED_TOPICS.resources(metadata.image)) forwarder.inheritUnknownOutcome(topicId);
    ownership.onChange(({ gained, newLeaderEpoch }) => this.#inherit([...gained, ...newLeaderEpoch]));
    metadata.onChange(() => {
      this.#before = metadata.image;
    });
    peers.handle(LINK_DOUBTS, (_, question) => this.#answer(question));
  }

  #inherit(partitions: readonly StreamId[]): void {
    const { metadata, forwarder, peers, nodeId, onBug } = this.#options;
    const { image } = metadata;
    const inherited = partitions.flatMap(({ topicId, partition }) => {
      const entry = findCopy(image, topicId);
      if (entry === undefined) return [];
      const { leaderEpoch } = image.getPartition(topicId, partition)!;
      const before = this.#before.getPartition(topicId, partition);
      // The partition's former leader is known only if this broker saw the previous leader epoch. Otherwise `former` is -1.
      const former = before?.leaderEpoch === leaderEpoch - 1 ? before.ownerNodeId : -1;
      if (leaderEpoch === entry.firstTerm || former === nodeId) return [];
      return [{ id: { topicId, partition }, former, correct: forwarder.inheritUnknownOutcome(topicId) }];
    });
    for (const [former, asked] of Map.groupBy(inherited, (each) => each.former)) {
      if (former < 0) continue;
      const question = { partitions: asked.map(({ id }) => id), slot: image.slot };
      peers
        .request(former, LINK_DOUBTS, question, ANSWER_WITHIN_MS)
        .then((doubtsMs) => {
          for (const [index, { correct }] of asked.entries()) correct(doubtsMs[index] ?? UNKNOWN_OUTCOME_MS);
        }, ignoreTrouble)
        .catch(onBug);
    }
  }

  /**
   * Tells the new leader of linked partitions how much longer the batches that this broker forwarded may still reach the source cluster. It
   * first waits until this broker has read the leader change from the metadata log, because until then it could forward more batches.
   */
  async #answer({ partitions, slot }: OutcomesRequest): Promise<number[]> {
    const { metadata, forwarder, clock } = this.#options;
    if (metadata.image.slot < slot) await withDeadline(clock, ANSWER_WITHIN_MS, metadata.reach(slot));
    return partitions.map((id) => Math.max(metadata.image.slot < slot ? UNKNOWN_OUTCOME_MS : 0, forwarder.getHandedDoubtMs(id)));
  }
}
