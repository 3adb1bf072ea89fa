/** What docs/metrics.md adds to the declarations: Kafka's nearest MBean, which metrics are unstable, and the values of each label. */
import { PEER_CALL_KINDS } from "../../src/peer/peer-call.ts";
import { CLOSE_REASONS } from "../../src/server/server-shared.ts";

/** Ours -> Kafka's `domain:properties` and, after a space, the attribute where it is not the usual Count or Value. */
export const KAFKA_BEANS: Readonly<Record<string, string>> = {
  weir_accept_paused: "kafka.network:type=Acceptor,name=AcceptorBlockedPercent",
  weir_accept_pauses_total: "kafka.network:type=Acceptor,name=AcceptorBlockedPercent",
  weir_connections: "kafka.server:type=socket-server-metrics connection-count",
  weir_connections_accepted_total: "kafka.server:type=socket-server-metrics connection-creation-total",
  weir_connections_closed_by_broker_total: "kafka.server:type=socket-server-metrics connection-close-total",
  weir_controller_reigning: "kafka.controller:type=KafkaController,name=ActiveControllerCount",
  weir_fetch_sessions: "kafka.server:type=FetchSessionCache,name=NumIncrementalFetchSessions",
  weir_fetched_bytes_total: "kafka.server:type=BrokerTopicMetrics,name=BytesOutPerSec",
  weir_group_offset_commits_total: "kafka.server:type=group-coordinator-metrics offset-commit-count",
  weir_group_offsets: "kafka.coordinator.group:type=GroupMetadataManager,name=NumOffsets",
  weir_group_offsets_expired_total: "kafka.server:type=group-coordinator-metrics offset-expiration-count",
  weir_group_partitions_loading: "kafka.server:type=group-coordinator-metrics,state=loading num-partitions",
  weir_group_rebalances_completed_total: "kafka.server:type=group-coordinator-metrics group-completed-rebalance-count",
  weir_groups: "kafka.coordinator.group:type=GroupMetadataManager,name=NumGroups",
  weir_offline_partitions: "kafka.controller:type=KafkaController,name=OfflinePartitionsCount",
  weir_held_partitions: "kafka.server:type=ReplicaManager,name=OfflineReplicaCount",
  weir_metadata_slot: "kafka.server:type=broker-metadata-metrics last-applied-record-offset",
  weir_network_received_bytes_total: "kafka.server:type=socket-server-metrics incoming-byte-total",
  weir_network_sent_bytes_total: "kafka.server:type=socket-server-metrics outgoing-byte-total",
  weir_produced_bytes_total: "kafka.server:type=BrokerTopicMetrics,name=BytesInPerSec",
  weir_request_memory_used_bytes: "kafka.network:type=SocketServer,name=MemoryPoolUsed",
  weir_request_seconds: "kafka.network:type=RequestMetrics,name=TotalTimeMs",
  weir_requests_total: "kafka.network:type=RequestMetrics,name=RequestsPerSec",
  weir_store_received_bytes_total: "kafka.server:type=BrokerTopicMetrics,name=RemoteFetchBytesPerSec",
  weir_store_sent_bytes_total: "kafka.server:type=BrokerTopicMetrics,name=RemoteCopyBytesPerSec",
  weir_upload_waiting_bytes: "kafka.server:type=BrokerTopicMetrics,name=RemoteCopyLagBytes",
  weir_waiting_fetches: "kafka.server:type=DelayedOperationPurgatory,name=PurgatorySize,delayedOperation=Fetch",
  weir_wal_write_seconds: "kafka.log:type=LogFlushStats,name=LogFlushRateAndTimeMs",
  kafka_consumergroup_lag: "kafka.consumer:type=consumer-fetch-manager-metrics records-lag",
  process_max_fds: "java.lang:type=OperatingSystem MaxFileDescriptorCount",
  process_open_fds: "java.lang:type=OperatingSystem OpenFileDescriptorCount",
  process_start_time_seconds: "java.lang:type=Runtime StartTime",
};

/** Metrics of internals that no release has promised. No alert rule and no dashboard may use them. */
export const UNSTABLE_METRICS: readonly string[] = [
  "weir_job_steps",
  "weir_metadata_snapshot_slot",
  "weir_network_waiting_requests",
  "weir_network_window_bytes",
  "weir_produce_waiting_bytes",
  "weir_schema_check_waiting_bytes",
];

/** Every label that a metric may have, and the fixed set that its values come from. */
export const LABELS: Readonly<Record<string, string>> = {
  result: "`succeeded`, `failed`. For dead letters: sent, sent-without-copy, dropped.",
  group:
    "Share groups that read partitions of this broker. A metric has at most about 5,000 series. Dead letters are counted for the last 1,000 pairs of group and topic.",
  by: "retention, compaction.",
  cause: "delivery_limit, retention.",
  consumergroup: "Groups whose coordinator this broker is.",
  api: "The names of the served Kafka APIs: Produce, Fetch, Metadata, ...",
  code: "The error codes of the object store: store-unavailable, store-timeout, store-access-denied, ... and other.",
  direction: "read, write.",
  from: "The values of broker.rack in the cluster, and unknown for clients that name none of them.",
  to: "As `from`.",
  commit: "One: the commit from which this executable was built.",
  kafka: "One: the Kafka release whose protocol is followed.",
  kind: `${PEER_CALL_KINDS.join(", ")}. The series of moved are always 0. For a WAL's side: peer, cluster-bucket, other-bucket. For bytes between zones: clients, brokers. For a table's job: convert, merge.`,
  listener: "The TLS listeners, http and registry.",
  bucket: "cluster, zone.",
  resource: "network, volume.",
  priority: "wal, parcels, uploads, reads, background.",
  mark: "leaving, operator, slow, notice, unwritable, unreadable, unproven, unreachable.",
  step: "write, read.",
  way: "parcel, segment, peer.",
  id: "The node ids of the brokers.",
  address: "HOST:PORT of a broker's first advertised listener.",
  node_id: "The other brokers of the cluster.",
  operation: "createOnce, put, get, getTail, head, list, delete.",
  work: "wal, uploads, log, reads.",
  outcome:
    "won, lost. For a delivery: accepted, released, rejected, expired, abandoned, gap. For a trial: proven, quiet, unclear, unreachable. For a table's job: done, failed, cancelled.",
  fault: "cluster-object, metadata-log, conditional-writes.",
  partition: "The partition numbers of the topic.",
  quota: "produce, fetch, request, mutation, connection.",
  tenant: "The names of the tenants. A limit that is not set has no series.",
  attempt: "Why a PUT is sent: first, hedge (the first one is slow), retry (after a failure or a long silence).",
  reason: `${CLOSE_REASONS.join(", ")}. For the balancer: join, load, coordinators, assigned, kept-empty, zone, spread. For schema validation: no-id, not-registered, unavailable.`,
  state:
    "Empty, PreparingRebalance, CompletingRebalance, NotReady, Assigning, Reconciling, Stable. For a link's topics: waiting, conflict, copying, promoting, stopped, promoted, failed-over.",
  link: "The names of the links.",
  status: "2xx, 4xx, 5xx.",
  topic: "Topics of committed offsets, of share groups, or with a table. With `exporter.metrics.enable`, all topics.",
  version: "One: this version of Weir.",
  zone: "The values of broker.rack among the serving brokers.",
};
