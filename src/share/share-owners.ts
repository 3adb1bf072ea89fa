/** How the coordinator of a share group reaches partition leaders: this broker by a function call, and others by a request. */
import { Trouble } from "../base/trouble.ts";
import type { ShareOwnersPort, SharePartitionKey } from "../coordinator/share-state-port.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import { PartitionLog } from "../partition/partition-log.ts";
import type { PartitionRegistry } from "../partition/partition-registry.ts";
import { type PeerCall, type PeerHandler, peerCall } from "../peer/peer-call.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { Shares } from "./shares.ts";

/**
 * A query to a partition's leader. With `groupId`, the leader unloads that group's share-partition. Without it, the leader returns the high
 * watermark.
 */
interface Query {
  readonly topicId: string;
  readonly partition: number;
  readonly groupId?: string;
  /** If set, the leader also starts to measure the age of this group's oldest unfinished record. */
  readonly watchedGroupId?: string;
}

/**
 * The request from a share group's coordinator to a partition leader. The reply has one number for each query, in order. It is 0 for a
 * query that unloads a share-partition, and otherwise the high watermark. It is -1 if the broker does not serve the partition.
 */
export const SHARE_OWNER = peerCall<readonly Query[], readonly number[]>("share-owner");
const NOT_SERVED = -1;
const ANSWER_WITHIN_MS = 5_000;

export interface ShareOwnersOptions {
  readonly shares: Pick<Shares, "drop" | "watch">;
  readonly partitions: Pick<PartitionRegistry, "open">;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly peers: Pick<PeerNetwork, "request"> & {
    handle<Request, Reply>(call: PeerCall<Request, Reply>, handler: PeerHandler<Request, Reply>): void;
  };
  readonly nodeId: number;
}

export class ShareOwners implements ShareOwnersPort {
  readonly #options: ShareOwnersOptions;
  /** The pending queries by leader. The queries of one synchronous step share a request. */
  readonly #gathered = new Map<number, { readonly queries: Query[]; readonly reply: Promise<readonly number[]> }>();

  constructor(options: ShareOwnersOptions) {
    this.#options = options;
    options.peers.handle(SHARE_OWNER, (_from, queries) => Promise.all(queries.map((query) => this.#answer(query))));
  }

  async dropWindow({ groupId, topicId, partition }: SharePartitionKey): Promise<boolean> {
    return (await this.#ask({ groupId, topicId, partition })) !== NOT_SERVED;
  }

  async readEnd(topicId: string, partition: number): Promise<number | undefined> {
    const endOffset = await this.#ask({ topicId, partition });
    return endOffset === NOT_SERVED ? undefined : endOffset;
  }

  async watch({ groupId, topicId, partition }: SharePartitionKey): Promise<void> {
    await this.#ask({ topicId, partition, watchedGroupId: groupId });
  }

  async #ask(query: Query): Promise<number> {
    const { metadata, nodeId } = this.#options;
    const owner = metadata.image.getPartition(query.topicId, query.partition)?.ownerNodeId ?? nodeId;
    if (owner === nodeId || owner < 0) return this.#answer(query);
    const gathered = this.#gathered.get(owner) ?? this.#gather(owner);
    const index = gathered.queries.push(query) - 1;
    return (await gathered.reply)[index] ?? NOT_SERVED;
  }

  #gather(owner: number) {
    const queries: Query[] = [];
    const send = () => {
      this.#gathered.delete(owner);
      return this.#options.peers.request(owner, SHARE_OWNER, queries, ANSWER_WITHIN_MS);
    };
    const gathered = { queries, reply: Promise.resolve().then(send).catch(orElse([])) };
    this.#gathered.set(owner, gathered);
    return gathered;
  }

  async #answer({ groupId, watchedGroupId, topicId, partition }: Query): Promise<number> {
    const { shares, partitions } = this.#options;
    if (groupId !== undefined) {
      shares.drop({ groupId, topicId, partition });
      return 0;
    }
    const log = await partitions.open(topicId, partition).catch(orElse(undefined));
    if (!(log instanceof PartitionLog)) return NOT_SERVED;
    if (watchedGroupId !== undefined) shares.watch(watchedGroupId, log);
    return log.highWatermark;
  }
}

function orElse<Value>(value: Value): (error: unknown) => Value {
  return (error) => {
    if (error instanceof Trouble) return value;
    throw error;
  };
}
