/**
 * What Weir does with each configuration of a topic. All of Kafka's are accepted, checked and described as Kafka does; the table says which
 * of them act here. docs/configuration.md is generated from it, and a test compares it with what partitions read.
 */
export type TopicMeaning = { readonly acts: boolean; readonly note: string };

const acts = (note: string): TopicMeaning => ({ acts: true, note });
const none = (note: string): TopicMeaning => ({ acts: false, note });

const SEGMENTS = none(
  "There are no segment files: segment objects are limited by size and age, `upload.size.bytes` and `upload.interval.ms`.",
);
const FLUSHES = none("Every acknowledged record is flushed.");
const INDEXES = none("There are no index files.");
const REPLICAS = none("Nothing is copied to the listed replicas, so there is nothing to throttle, elect or wait for.");
const TIERS = none("Segment objects are the only tier.");
const LEVEL = acts("Level of the codec, if `compression.type` selects it.");

export const TOPIC_MEANINGS: Readonly<Record<string, TopicMeaning>> = {
  "segment.bytes": SEGMENTS,
  "internal.segment.bytes": SEGMENTS,
  "segment.ms": acts("New records of a compacted topic trigger compaction at this age, 6 hours at most. There are no segment files."),
  "segment.jitter.ms": SEGMENTS,
  preallocate: SEGMENTS,
  "file.delete.delay.ms": none("Unused objects are deleted after a fixed time."),
  "segment.index.bytes": INDEXES,
  "index.interval.bytes": INDEXES,
  "flush.messages": FLUSHES,
  "flush.ms": FLUSHES,
  "retention.bytes": acts("Records are deleted in ranges of segment objects, as Kafka deletes whole segments."),
  "retention.ms": acts("As `retention.bytes`. Records that are not in an object yet are never deleted."),
  "max.message.bytes": acts('Largest record batch. "The largest record batch" in docs/configuration.md gives its limit.'),
  "max.decompressed.message.bytes": acts("Largest record after decompression."),
  "cleanup.policy": acts(
    "`delete` deletes by time and size, `compact` keeps the newest record of each key. With `compact`, records need a key.",
  ),
  "compression.type": acts("Batches with another codec are compressed again."),
  "compression.gzip.level": LEVEL,
  "compression.lz4.level": LEVEL,
  "compression.zstd.level": LEVEL,
  "message.timestamp.type": acts("CreateTime or LogAppendTime."),
  "message.timestamp.before.max.ms": acts("How far a record's timestamp may lie in the past."),
  "message.timestamp.after.max.ms": acts("How far a record's timestamp may lie in the future."),
  "delete.retention.ms": acts("How long a tombstone stays after it was first compacted."),
  "min.compaction.lag.ms": acts("Younger records are not compacted."),
  "max.compaction.lag.ms": acts("Older records are compacted regardless of `min.cleanable.dirty.ratio`."),
  "min.cleanable.dirty.ratio": acts("A partition is compacted when this part of it is new, and is 16 MiB large or 6 hours old."),
  "unclean.leader.election.enable": REPLICAS,
  "min.insync.replicas": REPLICAS,
  "leader.replication.throttled.replicas": REPLICAS,
  "follower.replication.throttled.replicas": REPLICAS,
  "remote.storage.enable": none("An error if true, as in Kafka without tiered storage."),
  "local.retention.ms": TIERS,
  "local.retention.bytes": TIERS,
  "remote.log.copy.disable": TIERS,
  "remote.copy.lag.ms": TIERS,
  "remote.copy.lag.bytes": TIERS,
  "remote.log.delete.on.disable": TIERS,
  "errors.deadletterqueue.group.enable": acts("Share groups may write their dead letters to this topic."),
  "weir.balance": acts("Only in Weir. With `false`, the balancer does not move the topic's partitions. A drain and a takeover do."),
  "weir.zone": acts("Only in Weir. Keeps the topic's partitions on the brokers with this `broker.rack`, while one of them serves."),
  "weir.zone.relay": acts(
    "Only in Weir. With `reads`, consumers read from a broker in their own zone. With `all`, producers write to one too.",
  ),
  "weir.restore": acts("Only in Weir, and read-only. It marks a topic whose [restore](restore.md#restore-one-topic) is unfinished."),
  "weir.schema.registry": acts("Only in Weir, and only on `_schemas`. With `true`, Weir's registry writes the topic, and clients cannot."),
  "weir.schema.check": acts("Only in Weir. `refuse` rejects values that do not match their schema. `warn` stores, counts and logs them."),
  "weir.table": acts(
    "Only in Weir. `append`, `upsert` or `debezium` keeps the topic as an Iceberg table. `off` leaves an existing table as it is.",
  ),
  "weir.table.name": acts("Only in Weir. The table's name. Empty: the topic's name in lower case, with `_` for `.` and `-`."),
  "weir.table.interval.ms": acts("Only in Weir. Time between two commits to the table, from a second to a day."),
  "weir.table.history.ms": acts("Only in Weir. How long a replaced snapshot of the table stays. At most 1,000 stay."),
  "weir.table.retention.ms": acts("Only in Weir, and only with `append`. Removes the table's files whose newest row is older."),
  "weir.table.key.schema": acts("Only in Weir. As `weir.table.value.schema`, for keys."),
  "weir.table.key.message": acts("Only in Weir. As `weir.table.value.message`, for keys."),
  "weir.table.value.schema": acts("Only in Weir. `SUBJECT` or `SUBJECT:VERSION`. The table decodes values without a schema id by it."),
  "weir.table.value.message": acts("Only in Weir. The Protobuf message of those values. It is needed if the schema has several."),
  "confluent.key.schema.validation": acts("Each key must be null or name a registered schema."),
  "confluent.key.subject.name.strategy": acts("Under which subject the schema of a key must be registered."),
  "confluent.value.schema.validation": acts("Each value must be null or name a registered schema."),
  "confluent.value.subject.name.strategy": acts("Under which subject the schema of a value must be registered."),
};
