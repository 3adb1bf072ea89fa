/** Sends the link controller's requests about consumer groups to their coordinators. */
import type { Clock } from "../../base/clock.ts";
import { groupBySize } from "../../base/collections/lists.ts";
import { keepTrouble } from "../../base/trouble.ts";
import { GROUPS_TOPIC } from "../../config/topics/topic-names.ts";
import type { GroupCoordinator } from "../../group/group-coordinator.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { type GroupOrder, type GroupOrders, type GroupResults, LINK_GROUPS, type OrderResult } from "./group-call.ts";
import type { GroupMetadata } from "./group-entries.ts";

export interface OrderSenderOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly metadata: GroupMetadata;
  readonly groups: Pick<GroupCoordinator, "findCoordinator">;
  readonly peers: Pick<PeerNetwork, "request">;
  serveLocally(orders: GroupOrders): Promise<GroupResults>;
}

const CALL_MS = 10_000;
const HOLDS_MS = 1_000;
const BYTES_PER_CALL = 512 * 1024;
const FIELD_BYTES = 128;
/**
 * The coordinator errors that are transient, and are retried. They occur when the request itself triggers the loading of an unused
 * partition of `__consumer_offsets`. They also occur when a coordinator's metadata lags behind the link controller's.
 */
const PASSING = new Set(["loading", "not-coordinator", "not-available", "moved"]);
const RETRY_PAUSES_MS = [100, 400];

function sizeOf(order: GroupOrder): number {
  const offsets = "offsets" in order ? (order.offsets ?? []) : [];
  const topicBytes = ("topics" in order ? (order.topics ?? []) : []).reduce((sum, name) => sum + name.length, 0);
  return offsets.reduce((sum, { topic, metadata }) => sum + FIELD_BYTES + topic.length + metadata.length, 4 * FIELD_BYTES + topicBytes);
}

export class OrderSender {
  readonly #options: OrderSenderOptions;

  constructor(options: OrderSenderOptions) {
    this.#options = options;
  }

  /**
   * Sends each of `orders` to the coordinator of the consumer group that it is about. There must be at most one order for each group.
   * Returns a result for every group id.
   */
  async send(link: string, orders: readonly GroupOrder[]): Promise<ReadonlyMap<string, OrderResult>> {
    const results = new Map<string, OrderResult>();
    await this.#sendOnce(link, orders, results);
    for (const pauseMs of RETRY_PAUSES_MS) {
      const open = orders.filter(({ groupId }) => PASSING.has(results.get(groupId)?.refusal ?? ""));
      if (open.length === 0) break;
      await this.#options.clock.sleep(pauseMs);
      await this.#sendOnce(link, open, results);
    }
    return results;
  }

  /**
   * Asks all group coordinators for the cluster link's consumer groups whose clients are kept waiting, because the group could not move
   * here from the source cluster. A coordinator that does not respond is left out.
   */
  async listHolds(link: string): Promise<LinkProblem[]> {
    const { image } = this.#options.metadata;
    const { topicId = "", partitionCount = 0 } = image.getTopic(GROUPS_TOPIC) ?? {};
    const owners = new Set(Array.from({ length: partitionCount }, (_, index) => image.getPartition(topicId, index)?.ownerNodeId ?? -1));
    owners.delete(-1);
    const answers = await Promise.all([...owners].map((nodeId) => this.#call(nodeId, { link, orders: [] }, HOLDS_MS).catch(keepTrouble)));
    return answers.flatMap((answer) => ("holds" in answer ? answer.holds : []));
  }

  async #sendOnce(link: string, orders: readonly GroupOrder[], results: Map<string, OrderResult>): Promise<void> {
    const owners = await Promise.all(orders.map(({ groupId }) => this.#options.groups.findCoordinator(groupId)));
    const work = [...Map.groupBy(orders, (_, index) => owners[index]!)].map(async ([owner, ofOwner]) => {
      let failure: string | undefined = typeof owner === "string" ? owner : undefined;
      for (const some of groupBySize(ofOwner, BYTES_PER_CALL, sizeOf)) {
        const answer =
          failure ?? (await this.#call(owner as number, { link, orders: some }, CALL_MS).catch((error) => keepTrouble(error).code));
        if (typeof answer === "string") failure = answer;
        for (const [index, { groupId }] of some.entries())
          results.set(groupId, typeof answer === "string" ? { refusal: answer } : answer.results[index]!);
      }
    });
    await Promise.all(work);
  }

  #call(owner: number, request: GroupOrders, deadlineMs: number): Promise<GroupResults> {
    const { nodeId, peers, serveLocally } = this.#options;
    return owner === nodeId ? serveLocally(request) : peers.request(owner, LINK_GROUPS, request, deadlineMs);
  }
}
