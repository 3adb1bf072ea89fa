/** The share state of one broker over fake storage, with one shard and one topic. */

import { SHARE_STATE_TOPIC } from "../../../../src/config/topics/topic-names.ts";
import type { DeliveryState, SharePartitionKey, ShareState, StateRange } from "../../../../src/coordinator/share-state-port.ts";
import { Ownership } from "../../../../src/partition/ownership.ts";
import { ClusterShareState } from "../../../../src/share/state/cluster-share-state.ts";
import { ShareStateCoordinator } from "../../../../src/share/state/share-state-coordinator.ts";
import { ApiHarness, loseVolatile, NO_PEERS } from "../../support/api-harness.ts";
import { FakeMetadata } from "../../support/fake-metadata.ts";
import { FakeStorage, type FakeStream } from "../../support/fake-storage.ts";
import { onBug } from "../../support/on-bug.ts";

export const HOLDER = { leaderEpoch: 3, brokerEpoch: 10 };

export function range(firstOffset: number, lastOffset: number, state: DeliveryState, deliveryCount: number): StateRange {
  return { firstOffset, lastOffset, state, deliveryCount };
}

export class StateWorld {
  readonly storage = new FakeStorage();
  readonly metadata = new FakeMetadata();
  readonly key: SharePartitionKey = { groupId: "g", topicId: this.metadata.addTopic("t", 4).topicId, partition: 0 };
  readonly #settings: Readonly<Record<string, string>>;
  readonly #rewriteAboveBytes: number | undefined;
  api!: ApiHarness;
  local!: ShareStateCoordinator;
  port!: ClusterShareState;

  constructor(settings: Readonly<Record<string, string>> = {}, rewriteAboveBytes?: number) {
    this.#settings = { "share.coordinator.state.topic.num.partitions": "1", ...settings };
    this.#rewriteAboveBytes = rewriteAboveBytes;
    this.#start();
  }

  get stream(): FakeStream {
    return this.storage.stream(this.metadata.image.getTopic(SHARE_STATE_TOPIC)!.topicId, 0);
  }

  #start(): void {
    this.api = new ApiHarness(this.#settings, this.storage, this.metadata);
    const { services } = this.api;
    const { nodeId } = services.config;
    const ownership = new Ownership({ metadata: this.metadata, nodeId });
    this.local = new ShareStateCoordinator({ ...services, ownership, rewriteAboveBytes: this.#rewriteAboveBytes });
    this.port = new ClusterShareState({ ...services, local: this.local, peers: NO_PEERS, nodeId, onBug });
  }

  /** What was not durable is lost. */
  async crash(): Promise<void> {
    this.local.close();
    loseVolatile(this.api);
    this.storage.isDurableAtOnce = true;
    this.#start();
    while ((await this.port.summarize(this.key)) === "not-now") await this.api.clock.advance(1);
  }

  async read(holder = HOLDER, key = this.key): Promise<ShareState> {
    const state = await this.port.read(key, holder);
    if (typeof state === "string") throw new Error(`the state was not read: ${state}`);
    return state;
  }

  async begin(key = this.key): Promise<ShareState> {
    await this.port.initialize(key, 1, -1);
    return this.read(HOLDER, key);
  }

  /** Lets promises run, without the end of a turn. */
  async settle(): Promise<void> {
    for (let round = 0; round < 100; round++) await Promise.resolve();
  }
}
