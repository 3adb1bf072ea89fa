/**
 * Turns the metadata of a backup point into that of a new cluster, without the original's brokers, cluster links and Iceberg tables. It
 * does no I/O.
 *
 * All partitions are assigned to one placeholder broker that has stopped with an empty WAL, so the first broker that starts takes them
 * over.
 */
import { readTableMode, TABLE_SETTING } from "../../config/tables/topic-table.ts";
import { failOverAndDeleteLinks, noteLostWal } from "../../controller/links/link-rules.ts";
import { forgetBroker, forgetWal, type RecordEditor } from "../../controller/removal-rules.ts";
import { hasLeft, RESTORE_WAL_ID } from "../../metadata/broker-status.ts";
import { allows } from "../../metadata/cluster-format.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { ImageDraft } from "../../metadata/image-draft.ts";
import { EMPTY_WAL_NOTES } from "../../metadata/maps/broker-notes.ts";
import { listProxyModeRecords } from "../../metadata/maps/cluster-defaults.ts";
import { pauseRetention } from "../../metadata/maps/paused-retention.ts";
import { OwnResourceType } from "../../metadata/own-resources.ts";
import { IDS_SKIPPED_AT_FAILOVER, isRegistryTopic, REGISTRY_NOTES } from "../../metadata/registry-notes.ts";
import { isInUse } from "../../metadata/takeovers/remote-wals.ts";

export interface NewCluster {
  readonly clusterId: string;
  /**
   * The `node.id` in the configuration of the `weir restore` command. The placeholder broker that initially leads all partitions gets this
   * id.
   */
  readonly nodeId: number;
  readonly timeMs: number;
}

/**
 * A restored cluster skips this many leader epochs and producer ids. The original cluster kept running after the restore point, and clients
 * have seen its later epochs and ids. The restored cluster must not use those again.
 */
const SKIPPED_LEADER_EPOCHS = 10_000;
const SKIPPED_PRODUCER_IDS = 1_000_000_000;

/**
 * Says for each of Weir's own resource types in the cluster metadata whether a restore drops its entries. Entries that describe the
 * original cluster's brokers or Iceberg tables are dropped. The compiler demands an entry here for each new resource type.
 */
const IS_DROPPED: Readonly<Record<keyof typeof OwnResourceType, boolean>> = {
  ACL: false,
  USER: false,
  TENANT: false,
  CLIENT_QUOTA: false,
  DELEGATION_TOKEN: false,
  ENDED_SESSION: false,
  SCHEMA_REGISTRY: false,
  TOPIC_HISTORY: false,
  CLUSTER_DEFAULT: false,
  // A restore keeps ENDED_EPOCHS and SETTLED_COUNT, because the cleanup of orphaned objects needs them. Without them, it would delete the
  // objects that the metadata refers to only through pages.
  ENDED_EPOCHS: false,
  SETTLED_COUNT: false,
  // The metadata of cluster links is not dropped here. In a separate step, the restore fails each link over and deletes it. That step keeps
  // the entries that the failed-over topics still need.
  LINK: false,
  LINKED_TOPIC: false,
  LINKED_GROUP: false,
  LINKED_RIGHT: false,
  BROKER_NOTE: true,
  REPLICA_ASSIGNMENT: true,
  FORMER_WAL: true,
  WAL_SWEEP: true,
  BROKER_MARK: true,
  PIN: true,
  REBOOT: true,
  QUARANTINE: true,
  PARCEL_BUCKET: true,
  RELAY_ROUTE: true,
  EVENT: true,
  TABLE_POINTER: true,
  TABLE_BINDING: true,
  DROPPED_TABLE: true,
  TABLE_HOLD: true,
  STOPPED_WRITES: true,
  PAUSED_RETENTION: true,
};

/**
 * Builds the metadata of a restored cluster from that of a backup's restore point. Each partition gets a higher leader epoch. The caller
 * must still append the empty batches that make each partition skip offsets.
 */
export function draftRestoredImage(image: ClusterImage, { clusterId, nodeId, timeMs }: NewCluster): ImageDraft {
  const draft = new ImageDraft(image.withClusterId(clusterId));
  const editor: RecordEditor = { draft, add: (record) => draft.apply(record) };
  for (const record of listProxyModeRecords(draft)) editor.add(record);
  for (const { walId } of image.wals()) noteLostWal(editor, walId);
  failOverAndDeleteLinks(editor, timeMs);
  dropEntries(editor);
  for (const record of pauseRetention(image.topics())) editor.add(record);
  for (const { topicId, configs } of image.topicsAndHidden()) {
    if (readTableMode(configs) !== undefined) editor.add({ type: "topic-config", topicId, name: TABLE_SETTING, value: "off" });
  }
  if ([...draft.topics()].some(isRegistryTopic)) editor.add(REGISTRY_NOTES.record("ids-to-skip", IDS_SKIPPED_AT_FAILOVER));
  editor.add({ type: "producer-id-block", firstId: draft.counters.nextProducerId, count: SKIPPED_PRODUCER_IDS, nodeId });
  replaceBrokers(editor, nodeId, clusterId);
  return draft;
}

function dropEntries(editor: RecordEditor): void {
  const { draft } = editor;
  for (const [type, resourceType] of Object.entries(OwnResourceType)) {
    if (!IS_DROPPED[type as keyof typeof OwnResourceType]) continue;
    for (const resourceName of [...draft.configuredResources(resourceType)]) {
      for (const name of [...draft.getConfigs(resourceType, resourceName)!.keys()]) {
        editor.add({ type: "config", resourceType, resourceName, name, value: undefined });
      }
    }
  }
}

/**
 * Replaces the original cluster's brokers with one stopped placeholder broker that leads all partitions. The format is not raised, because
 * the first start migrates the cluster and checks the effects of that. An old format has no records that remove brokers or WALs, so they
 * stay.
 */
function replaceBrokers(editor: RecordEditor, nodeId: number, clusterId: string): void {
  const { draft } = editor;
  const walId = RESTORE_WAL_ID + clusterId;
  const formerWals = [...draft.wals()];
  editor.add({ type: "broker-registered", nodeId, incarnation: clusterId, walId, rack: undefined, listeners: [] });
  editor.add(EMPTY_WAL_NOTES.record(nodeId, draft.slot));
  for (const { topicId, partitions } of [...draft.topics()]) {
    for (const [partition, { leaderEpoch }] of [...partitions.entries()]) {
      editor.add({ type: "partition-owner", topicId, partition, nodeId, walId, leaderEpoch: leaderEpoch + SKIPPED_LEADER_EPOCHS });
    }
  }
  if (!allows(draft, "members")) return;
  for (const broker of [...draft.brokers()]) {
    if (broker.nodeId === nodeId) continue;
    if (!hasLeft(broker)) editor.add({ type: "broker-ended", nodeId: broker.nodeId, brokerEpoch: broker.brokerEpoch, reason: "evacuated" });
    forgetBroker(editor, broker.nodeId);
  }
  if (!allows(draft, "sides")) return;
  for (const wal of formerWals) {
    if (isInUse(draft.takeovers.remoteWals.get(wal.walId))) editor.add({ type: "wal-retired", walId: wal.walId });
    forgetWal(editor, wal.walId);
  }
}
