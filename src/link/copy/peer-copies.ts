/** Asks the leaders of linked partitions, which may include this broker, how far they have copied from the source cluster. */
import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { listLinkedTopics } from "../../metadata/links/link-maps.ts";
import { isCopy } from "../../metadata/topics/copied-topics.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import { streamKey } from "../../storage/types.ts";
import type { ClusterCopies, PartitionCopy } from "../link-ports.ts";
import type { OwnedCopies } from "./owned-copies.ts";

export interface PeerCopiesOptions {
  readonly owned: Pick<OwnedCopies, "report" | "catchUp">;
  readonly metadata: Pick<BrokerMetadata, "image" | "reach">;
  readonly peers: Pick<PeerNetwork, "handle" | "request">;
  readonly clock: Clock;
  readonly nodeId: number;
}

interface CatchUpRequest {
  readonly topicIds: readonly string[];
  readonly slot: number;
  readonly withinMs: number;
}

export const LINK_REPORT = peerCall<{ readonly link: string }, readonly PartitionCopy[]>("link-report");
export const LINK_CATCH_UP = peerCall<CatchUpRequest, readonly PartitionCopy[]>("link-catch-up");

/**
 * The fraction of the deadline of `catchUp` for which a leader may wait. The rest is left for its response, which names the partitions that
 * have caught up.
 */
const OWNER_SHARE = 0.9;

export class PeerCopies implements ClusterCopies {
  readonly #options: PeerCopiesOptions;

  constructor(options: PeerCopiesOptions) {
    this.#options = options;
    options.peers.handle(LINK_REPORT, async (_from, { link }) => options.owned.report(link));
    options.peers.handle(LINK_CATCH_UP, (_from, request) => this.#catchUpOwn(request));
  }

  report(link: string, deadlineMs: number): Promise<readonly PartitionCopy[]> {
    const { metadata, owned, peers, nodeId } = this.#options;
    const topicIds = [...listLinkedTopics(metadata.image, link)].flatMap(([topicId, entry]) => (isCopy(entry) ? [topicId] : []));
    return this.#askOwners(topicIds, async (owner) =>
      owner === nodeId ? owned.report(link) : peers.request(owner, LINK_REPORT, { link }, deadlineMs),
    );
  }

  catchUp(topicIds: readonly string[], deadlineMs: number): Promise<readonly PartitionCopy[]> {
    const { metadata, peers, nodeId } = this.#options;
    const request = { topicIds, slot: metadata.image.slot, withinMs: Math.max(0, deadlineMs * OWNER_SHARE) };
    return this.#askOwners(topicIds, (owner) =>
      owner === nodeId ? this.#catchUpOwn(request) : peers.request(owner, LINK_CATCH_UP, request, deadlineMs),
    );
  }

  async #catchUpOwn({ topicIds, slot, withinMs }: CatchUpRequest): Promise<readonly PartitionCopy[]> {
    const { metadata, owned, clock } = this.#options;
    const endMs = clock.monotonicMs() + withinMs;
    if (metadata.image.slot < slot) await withDeadline(clock, withinMs, metadata.reach(slot));
    return metadata.image.slot < slot ? [] : owned.catchUp(topicIds, Math.max(0, endMs - clock.monotonicMs()));
  }

  /**
   * Asks all leaders of the topics' partitions, and combines their reports. A partition's report counts only if it comes from its current
   * leader.
   */
  async #askOwners(topicIds: readonly string[], ask: (owner: number) => Promise<readonly PartitionCopy[]>): Promise<PartitionCopy[]> {
    const { metadata } = this.#options;
    const owners = new Set<number>();
    for (const topicId of topicIds) {
      const { partitionCount = 0 } = metadata.image.getTopicById(topicId) ?? {};
      for (let partition = 0; partition < partitionCount; partition++)
        owners.add(metadata.image.getPartition(topicId, partition)!.ownerNodeId);
    }
    owners.delete(-1);
    const answers = await Promise.all([...owners].map(async (owner) => ({ owner, copies: await ask(owner).catch(ignoreTrouble) })));
    const found = new Map<string, PartitionCopy>();
    for (const { owner, copies } of answers) {
      for (const copy of copies ?? []) {
        if (metadata.image.getPartition(copy.topicId, copy.partition)?.ownerNodeId === owner) found.set(streamKey(copy), copy);
      }
    }
    return [...found.values()];
  }
}
