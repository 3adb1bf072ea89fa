/** A real metadata image from a short description, for tests that need no metadata log. */

import { FORMAT_FEATURE, NEWEST_FORMAT } from "../../../src/metadata/cluster-format.ts";
import { CowMap } from "../../../src/metadata/cow-map.ts";
import { indexDottedNames } from "../../../src/metadata/edits/dotted-names.ts";
import type { BrokerState, PartitionState, TopicState } from "../../../src/metadata/entities.ts";
import { resolveTopic } from "../../../src/metadata/entities.ts";
import { ClusterImage, emptyParts } from "../../../src/metadata/image.ts";
import { RangeRun } from "../../../src/metadata/range-run.ts";
import type { MemberInfo } from "../../../src/metadata/record-parts.ts";
import type { RecordBodies } from "../../../src/metadata/records.ts";
import { changeResource } from "../../../src/metadata/resource-configs.ts";

/** Without other fields, a broker that serves. */
export type BrokerPlan = Partial<BrokerState> & { readonly nodeId: number; readonly member?: Partial<MemberInfo> };

export interface ImagePlan {
  readonly slot?: number;
  /** By the topic's name. */
  readonly topicConfigs?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** Of a partition. The default is 0. */
  readonly getLeaderEpoch?: (topic: string, partition: number) => number;
  readonly committedEndOffset?: number;
  readonly brokers: readonly BrokerPlan[];
  /** The owner of each partition, by the topic's name, which is also its id. A name that begins with `__` makes the topic internal. */
  readonly topics?: Readonly<Record<string, readonly number[]>>;
  readonly configs?: readonly RecordBodies["config"][];
}

const MEMBER: MemberInfo = {
  formatLevel: NEWEST_FORMAT,
  machineId: "machine",
  walPlace: "memory:",
  processId: 1,
  processStart: "",
  peerHost: "127.0.0.1",
  peerPort: 1,
  fingerprint: "",
};

export function makeImage(plan: ImagePlan): ClusterImage {
  const { slot = 1, brokers, topics = {}, configs = [] } = plan;
  const empty = emptyParts("cluster");
  const topicsById = CowMap.empty<TopicState>().edit();
  const topicIdsByName = CowMap.empty<string>().edit();
  const partitionCounts = new Map<string, number>();
  for (const [name, owners] of Object.entries(topics)) {
    topicsById.set(name, resolveTopic(makeTopic(name, owners, plan)));
    topicIdsByName.set(name, name);
    for (const walId of owners.map(walOf)) partitionCounts.set(walId, (partitionCounts.get(walId) ?? 0) + 1);
  }
  return new ClusterImage({
    ...empty,
    slot,
    features: new Map([[FORMAT_FEATURE, NEWEST_FORMAT]]),
    brokersById: new Map(brokers.map((plan) => [plan.nodeId, makeBroker(plan)])),
    members: new Map(
      brokers.map(({ nodeId, brokerEpoch = 1, member }) => [nodeId, { nodeId, brokerEpoch, member: { ...MEMBER, ...member } }]),
    ),
    configs: configs.reduce((current, record) => changeResource(current, empty.configs, record).configs, empty.configs),
    dotted: indexDottedNames(topicsById.values()),
    topicsById: topicsById.done(),
    topicIdsByName: topicIdsByName.done(),
    partitionCounts,
  });
}

function walOf(nodeId: number): string {
  return `wal-${nodeId}`;
}

function makeBroker({ member: _member, ...given }: BrokerPlan): BrokerState {
  return {
    brokerEpoch: 1,
    incarnation: "incarnation",
    walId: walOf(given.nodeId),
    rack: undefined,
    listeners: [{ name: "PLAINTEXT", host: "127.0.0.1", port: 9092, securityProtocol: "PLAINTEXT" }],
    isFenced: false,
    lastSequence: 1,
    lastOutcomes: new Uint8Array(),
    ...given,
  };
}

function makeTopic(
  name: string,
  owners: readonly number[],
  { topicConfigs, getLeaderEpoch, committedEndOffset = 0 }: ImagePlan,
): Omit<TopicState, "tenantName"> {
  const partitions = owners.map(
    (ownerNodeId, partition): PartitionState => ({
      ownerNodeId,
      ownerWalId: walOf(ownerNodeId),
      leaderEpoch: getLeaderEpoch?.(name, partition) ?? 0,
      logStartOffset: 0,
      committedEndOffset,
      ranges: RangeRun.EMPTY,
      checkpoint: undefined,
    }),
  );
  const isInternal = name.startsWith("__");
  return {
    name,
    topicId: name,
    partitionCount: owners.length,
    replicationFactor: 1,
    configs: new Map(Object.entries(topicConfigs?.[name] ?? {})),
    isInternal,
    partitions,
  };
}
