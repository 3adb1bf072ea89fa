/**
 * All broker settings: Kafka's, with their effect in Weir, and Weir's own. A Kafka setting that is not named here is accepted and has no
 * effect. docs/configuration.md is generated from this table.
 */
import { GROUP_BOUNDS } from "./checks/group-checks.ts";
import { KAFKA_SETTINGS, type KafkaSettingName } from "./kafka-settings.ts";
import type { KafkaSetting, Setting, SettingMeaning } from "./setting.ts";
import { GROUPS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from "./topics/topic-names.ts";
import { WEIR_SETTINGS } from "./weir-settings.ts";

interface Meaning {
  readonly meaning: SettingMeaning;
  readonly note: string;
  /** Set only if Weir's default differs from Kafka's. `note` says why. */
  readonly default?: string;
}

const used = (note: string): Meaning => ({ meaning: "used", note });
const usedWithDefault = (value: string, note: string): Meaning => ({ meaning: "used", note, default: value });
const groupBound = used("Bounds what a group may set for itself.");
const reported: Meaning = { meaning: "reported", note: "Reported as the default of a topic setting, which has no effect." };
/**
 * Describes a Kafka setting that has no effect, because another setting or a command serves its purpose. If it is set, `note` is logged as
 * a warning at the start.
 */
const replaced = (note: string): Meaning => ({ meaning: "none", note });
const kraft: Meaning = { meaning: "kraft", note: "Part of Kafka's KRaft quorum. Weir has none: its metadata lives in the object store." };

/** What Weir does with Kafka's settings. */
export const KAFKA_MEANINGS: Readonly<Record<string, Meaning>> = {
  listeners: usedWithDefault(
    "PLAINTEXT://127.0.0.1:9092",
    "The protocols are PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL. Without any configuration Weir is reachable from its own machine only. Bound at start.",
  ),
  "advertised.listeners": used("Defaults to `listeners`. A wildcard address is an error."),
  "listener.security.protocol.map": used("Names of listeners and their protocols."),
  "controller.listener.names": used("A listener named here is not opened, because it belongs to the KRaft controller."),
  "node.id": usedWithDefault(
    "1",
    "Required by Kafka, optional in Weir. A broker without it takes an id that the cluster has never used (1 in a new one), and stores it on its WAL device. With `wal=bucket:` each start takes a new one.",
  ),
  "broker.id": used("Older name of `node.id`. If both are set, they must be equal."),
  "broker.rack": used(
    "The zone of the broker, which clients see in Metadata. With `auto:`, `peer:` or `express:` in `wal`, the remote replica of its WAL is in another zone. `auto` reads the zone from the metadata service of `cloud`. Default: the zone of this machine's address in `zone.subnets`.",
  ),
  "num.partitions": used("Partitions of a topic that is created without a count."),
  "default.replication.factor": used("How many brokers a new topic lists as replicas. Nothing is copied to them."),
  "min.insync.replicas": { meaning: "reported", note: "The kind of WAL, which `wal` names, decides what an acknowledged record survives." },
  "auto.create.topics.enable": used("Whether Metadata and Produce create unknown topics, if the request allows it too."),
  "auto.leader.rebalance.enable": used(
    "Whether the balancer gives partitions to this broker. Set it to false on all brokers to stop the balancer.",
  ),
  "config.providers": used(
    "Aliases of the providers that read secrets at the start. See [security.md](security.md#secrets-outside-the-configuration).",
  ),
  "delete.topic.enable": used("Whether DeleteTopics is allowed."),
  "authorizer.class.name": used(
    "Empty: every client may do everything. `org.apache.kafka.metadata.authorizer.StandardAuthorizer`: ACLs decide. `kafka.security.authorizer.AclAuthorizer` and `kafka.security.auth.SimpleAclAuthorizer` mean the same. Any other class stops the start. Unlike in Kafka, StandardAuthorizer is the default with `super.users` or `allow.everyone.if.no.acl.found=false`.",
  ),
  "message.max.bytes": used(
    'Largest record batch of a topic without its own max.message.bytes. "The largest record batch" in docs/configuration.md gives its limit.',
  ),
  "max.decompressed.message.bytes": used("Largest content of one compressed batch."),
  "log.message.timestamp.type": used("CreateTime or LogAppendTime."),
  "log.message.timestamp.before.max.ms": used("How far a record's timestamp may lie in the past."),
  "log.message.timestamp.after.max.ms": used("How far a record's timestamp may lie in the future."),
  "fetch.max.bytes": used("Maximum bytes in one Fetch response. The first batch may be larger."),
  "max.incremental.fetch.session.cache.slots": used("Maximum number of incremental fetch sessions."),
  "max.request.partition.size.limit": used("Maximum partitions in one DescribeTopicPartitions response."),
  "producer.id.expiration.ms": used(
    "How long an idle producer's sequence state is kept. A broker with too many producers keeps it for 10 minutes or more.",
  ),
  "transaction.partition.verification.enable": used(
    "Whether a producer's first batch of a transaction in a partition is verified with the coordinator; Produce 12 and above always verifies.",
  ),
  "transaction.max.timeout.ms": used("Maximum transaction timeout that a producer can request."),
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": used("How often transactions are checked for a timeout."),
  "transaction.remove.expired.transaction.cleanup.interval.ms": used("How often transactional ids are checked for expiration."),
  "transactional.id.expiration.ms": used("How long an unused transactional id is kept."),
  "transaction.state.log.load.buffer.size": used("Bytes read at once while the transactions of a partition are loaded."),
  "transaction.state.log.num.partitions": used(`Partitions of ${TRANSACTIONS_TOPIC} when it is created.`),
  "transaction.state.log.replication.factor": used(`How many brokers ${TRANSACTIONS_TOPIC} lists as replicas.`),
  "transaction.state.log.min.isr": used(`Reported as min.insync.replicas of ${TRANSACTIONS_TOPIC}, up to its number of replicas.`),
  "transaction.state.log.segment.bytes": used(`Reported as segment.bytes of ${TRANSACTIONS_TOPIC}, without effect.`),
  "transaction.two.phase.commit.enable": used("Whether producers may request transactions that never time out (InitProducerId 6)."),
  "unstable.api.versions.enable": used("Serves InitProducerId 6, which 4.4 does not count as stable."),
  "add.partitions.to.txn.retry.backoff.ms": used(
    "Pause between attempts to add a partition to a transaction while the coordinator is still ending the producer's previous one.",
  ),
  "add.partitions.to.txn.retry.backoff.max.ms": used(
    "How long a broker retries adding a partition to a transaction before the producer receives CONCURRENT_TRANSACTIONS. The coordinator itself holds each attempt for up to 3 s.",
  ),
  "group.initial.rebalance.delay.ms": used("How long a new classic group waits for more members before its first rebalance."),
  "group.max.size": used("Maximum number of members of a classic group."),
  "group.max.session.timeout.ms": used("Longest session that a member of a classic group may request."),
  "group.min.session.timeout.ms": used("Shortest session that a member of a classic group may request."),
  "group.coordinator.rebalance.protocols": used(
    "Protocols that groups may use. Without `consumer` or `streams`, the requests of that protocol are rejected. Share groups depend only on `share.version`.",
  ),
  "group.consumer.assignors": used("Assignors that members may request (uniform, range). The first is the default."),
  "group.consumer.assignment.interval.ms": used("Minimum time between two target assignments of a consumer group."),
  "group.consumer.heartbeat.interval.ms": used("The heartbeat interval that members of consumer groups receive."),
  "group.consumer.session.timeout.ms": used("A member of a consumer group that is silent for longer is fenced."),
  "group.consumer.max.size": used("Maximum number of members of a consumer group."),
  "group.consumer.migration.policy": used(
    "Whether groups go from the classic protocol to the consumer protocol and back while they have members.",
  ),
  "group.consumer.regex.refresh.interval.ms": used("How often subscription patterns are evaluated, in addition to each change of topics."),
  ...Object.fromEntries(GROUP_BOUNDS.flatMap(({ least, most }) => [least, most]).map((name) => [name, groupBound])),
  "group.streams.max.standby.replicas": groupBound,
  "group.streams.max.warmup.replicas": groupBound,
  "group.streams.min.task.offset.interval.ms": groupBound,
  "group.streams.assignors": used("Task assignors that a group may set for itself."),
  "group.streams.assignment.interval.ms": used("Minimum time between two target assignments of a streams group."),
  "group.streams.heartbeat.interval.ms": used("The heartbeat interval that members of streams groups receive."),
  "group.streams.session.timeout.ms": used("A member of a streams group that is silent for longer is fenced."),
  "group.streams.max.size": used("Maximum number of members of a streams group."),
  "group.streams.initial.rebalance.delay.ms": used("How long a new streams group waits for more members before its first assignment."),
  "group.streams.num.standby.replicas": used("Standby tasks for each task with state, unless the group sets its own number."),
  "group.streams.rack.aware.assignment.tags": used("Client tags that members should set. The assignor `sticky` does not read them."),
  "group.streams.task.offset.interval.ms": used("How often members of streams groups report the offsets of their state."),
  "group.streams.acceptable.recovery.lag": used("Passed on to members of streams groups. No warm-up tasks are assigned."),
  "group.streams.topology.description.plugin.class": used(
    "With the name of Kafka's in-memory plugin, streams groups keep the descriptions of their topologies. No class is loaded.",
  ),
  "group.share.assignment.interval.ms": used("Minimum time between two target assignments of a share group."),
  "group.share.heartbeat.interval.ms": used("The heartbeat interval that members of share groups receive."),
  "group.share.session.timeout.ms": used("A member of a share group that is silent for longer is removed."),
  "group.share.max.size": used("Maximum number of members of a share group."),
  "group.share.max.share.sessions": used("Maximum number of share sessions of a broker."),
  "group.share.delivery.count.limit": used("How often a record is delivered to a share group before it is archived."),
  "group.share.partition.max.record.locks": used("How many records of a partition a share group can have in progress."),
  "group.share.record.lock.duration.ms": used("How long a member holds a record before it is delivered again."),
  "share.coordinator.load.buffer.size": used(`Bytes read at once while a partition of ${SHARE_STATE_TOPIC} is loaded.`),
  "share.coordinator.write.timeout.ms": used("How long a change of a share group's state waits for the WAL before it is retried."),
  "share.coordinator.state.topic.num.partitions": used(`Partitions of ${SHARE_STATE_TOPIC} when it is created.`),
  "share.coordinator.state.topic.replication.factor": used(`How many brokers ${SHARE_STATE_TOPIC} lists as replicas.`),
  "share.coordinator.state.topic.min.isr": used(`Reported as min.insync.replicas of ${SHARE_STATE_TOPIC}, up to its number of replicas.`),
  "share.coordinator.state.topic.segment.bytes": used(`Reported as segment.bytes of ${SHARE_STATE_TOPIC}, without effect.`),
  "errors.deadletterqueue.auto.create.topics.enable": used("Whether the dead-letter topic of a share group is created if it is missing."),
  "errors.deadletterqueue.topic.name.prefix": used("What the names of dead-letter topics must begin with. Empty: any name."),
  "producer.id.expiration.check.interval.ms": used("How often partitions check for expired producers."),
  "offset.metadata.max.bytes": used("Longest metadata of a committed offset."),
  "offsets.commit.timeout.ms": used(
    "How long a commit, an assignment or an offset fetch waits for the WAL before the client gets a retriable error.",
  ),
  "offsets.load.buffer.size": used("Bytes read at once while the groups of a partition are loaded."),
  "offsets.retention.check.interval.ms": used("How often committed offsets are checked for expiration."),
  "offsets.retention.minutes": used("How long the offsets of a group without members are kept."),
  "offsets.topic.num.partitions": used(`Partitions of ${GROUPS_TOPIC} when it is created.`),
  "offsets.topic.replication.factor": used(`How many brokers ${GROUPS_TOPIC} lists as replicas.`),
  "offsets.topic.segment.bytes": used(`Reported as segment.bytes of ${GROUPS_TOPIC}, without effect.`),
  "request.timeout.ms": used("How long a request may wait inside the broker."),
  "socket.request.max.bytes": used("A larger request closes the connection. Bounds the largest record batch."),
  "telemetry.max.bytes": used("Maximum size of one push of client metrics, compressed or not. See `client.metrics.enable`."),
  "socket.listen.backlog.size": usedWithDefault(
    "4096",
    "Connections that wait to be accepted. The kernel limits it to net.core.somaxconn. Below 1024, all new connections are accepted at once, and their TLS handshakes delay other clients.",
  ),
  "sasl.enabled.mechanisms": used(
    "The mechanisms of SASL listeners: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI (Kerberos). Without any JAAS entry or file, the default is both kinds of SCRAM. For one listener, use `listener.name.NAME.sasl.enabled.mechanisms`.",
  ),
  "sasl.jaas.config": used(
    'Only as `listener.name.NAME.plain.sasl.jaas.config`: users of PLAIN (`user_NAME="PASSWORD"`) besides those of the cluster. And as `listener.name.NAME.oauthbearer.sasl.jaas.config`: `ssl.truststore.location` and `ssl.truststore.password`, for the certificate of `sasl.oauthbearer.jwks.endpoint.url`. And as `listener.name.NAME.gssapi.sasl.jaas.config`: `keyTab` and `principal` of Krb5LoginModule.',
  ),
  "sasl.kerberos.principal.to.local.rules": used(
    "How a Kerberos principal becomes the name of a user. The first rule that applies counts. It can be set for one listener. A change needs a restart.",
  ),
  "sasl.kerberos.service.name": used(
    "The first component of the broker's Kerberos principal. The JAAS entry's `principal` decides, and `weir doctor` warns if they differ.",
  ),
  "sasl.oauthbearer.allow.unverified.audience": used(
    "Accepts tokens for any service when `sasl.oauthbearer.expected.audience` is not set.",
  ),
  "sasl.oauthbearer.allow.unverified.issuer": used(
    "Accepts tokens of any issuer whose keys are in the key set when `sasl.oauthbearer.expected.issuer` is not set.",
  ),
  "sasl.oauthbearer.clock.skew.seconds": used("By how much the clocks of issuer and broker may differ."),
  "sasl.oauthbearer.expected.audience": used('What the claim "aud" of a token must contain, one of the list.'),
  "sasl.oauthbearer.expected.issuer": used('What the claim "iss" of a token must be.'),
  "sasl.oauthbearer.jwks.endpoint.refresh.ms": used(
    "How often the keys are read again. A token with an unknown key also makes the broker read them, at most every 30 s.",
  ),
  "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": used("Longest wait between two attempts to read the keys."),
  "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": used("Wait after the first failed attempt to read the keys. It doubles each time."),
  "sasl.oauthbearer.jwks.endpoint.url": used(
    "The URL of the signing keys (JWKS) for OAUTHBEARER: `https:`, `file:`, or `http:` on this machine. Must be set for listeners with OAUTHBEARER. This and the other settings of OAUTHBEARER can be set for one listener: `listener.name.NAME.oauthbearer.KEY`.",
  ),
  "sasl.oauthbearer.scope.claim.name": used("Accepted, without effect: as in Kafka, scopes give no permissions."),
  "sasl.oauthbearer.sub.claim.name": used("The claim of a token that names the user."),
  "sasl.server.callback.handler.class": used(
    "Only Kafka's `OAuthBearerValidatorCallbackHandler` and `PlainServerCallbackHandler` are accepted, which do what Weir does.",
  ),
  "sasl.server.max.receive.size": used("Largest request of a client that has not authenticated yet."),
  "connection.failed.authentication.delay.ms": used("How long the response to a failed authentication is delayed."),
  "connections.max.reauth.ms": used(
    "A client must reauthenticate within this time. 0: never. For one listener, use `listener.name.NAME.connections.max.reauth.ms`.",
  ),
  "delegation.token.secret.key": used(
    "Enables delegation tokens. Use the same random text on every broker. Changing it invalidates existing tokens. Set it in a file, because everybody on the machine can read a command line.",
  ),
  "delegation.token.max.lifetime.ms": used("Maximum lifetime of a delegation token, including renewals."),
  "delegation.token.expiry.time.ms": used("How long a delegation token is valid after its creation or its last renewal."),
  "delegation.token.expiry.check.interval.ms": used(
    "How often expired delegation tokens are removed. They cannot be used from the moment they expire.",
  ),
  "connections.max.idle.ms": used("An idle connection is closed after this time."),
  "ssl.cipher.suites": used("Cipher suites for TLS 1.2, in Java's names. Those of TLS 1.3 can only be listed all together, or not at all."),
  "ssl.client.auth": used(
    "Whether clients of SSL listeners need a certificate. Above `none`, the trust store must name who may sign them. SASL_SSL listeners need a setting of their own: `listener.name.NAME.ssl.client.auth`.",
  ),
  "ssl.enabled.protocols": used("TLSv1.2 and TLSv1.3 are served. Older versions in the list are ignored."),
  "ssl.key.password": used("Password of an encrypted key. In a JKS or PKCS12 store it defaults to `ssl.keystore.password`."),
  "ssl.keystore.certificate.chain": used("The broker's certificate and the ones that signed it, as PEM text instead of a file."),
  "ssl.keystore.key": used("The key of the certificate, as PEM text instead of a file."),
  "ssl.keystore.location": used(
    "JKS, PKCS12 or PEM file with the broker's certificate and its key. For one listener, use `listener.name.NAME.ssl.keystore.location`.",
  ),
  "ssl.keystore.password": used("Password of a key store that is not a PEM file."),
  "ssl.keystore.type": used("Reported. The content of the file decides."),
  "ssl.principal.mapping.rules": used("Maps the subjects of client certificates to principal names. Patterns have the syntax of RE2."),
  "ssl.protocol": used("TLSv1.2 turns TLSv1.3 off."),
  "ssl.truststore.certificates": used("The trusted certificates for clients, as PEM text instead of a file."),
  "ssl.truststore.location": used(
    "JKS, PKCS12 or PEM file with the trusted certificates for clients. They can be roots, intermediates or the clients' own.",
  ),
  "ssl.truststore.password": used("Password of a trust store that is not a PEM file."),
  "ssl.truststore.type": used("Reported. The content of the file decides."),
  "max.connections": used(
    "More connections wait in the backlog. The limit of file descriptors applies too. If the value is lowered, the longest idle connections are closed. For one listener, use `listener.name.NAME.max.connections`.",
  ),
  "max.connections.per.ip": used("More connections are closed at once."),
  "max.connections.per.ip.overrides": used("ADDRESS:COUNT,...: limits of single addresses. Host names other than localhost are an error."),
  "max.connection.creation.rate": used(
    "New connections per second, on average over the quota windows. More connections wait in the backlog. For one listener, use `listener.name.NAME.max.connection.creation.rate`.",
  ),
  "quota.window.num": used(
    "Number of windows, including the current one, over which max.connection.creation.rate and client quotas are averaged.",
  ),
  "quota.window.size.seconds": used("Length of a quota window."),
  "controller.quota.window.num": used("Number of windows over which the quota controller_mutation_rate is averaged."),
  "controller.quota.window.size.seconds": used("Length of a window of the quota controller_mutation_rate."),
  "compression.type": used(
    "The codec in which batches are stored, unless the topic has its own. `producer` keeps the codec of the producer.",
  ),
  "compression.gzip.level": used("Level of batches stored as gzip; -1 is the library's default."),
  "compression.lz4.level": used(
    "Level of batches stored as lz4. As in Kafka, 9 selects the fast codec, and any other level the high-compression one.",
  ),
  "compression.zstd.level": used("Level of batches stored as zstd."),
  "log.cleanup.policy": used(
    "The default of cleanup.policy. `delete` deletes expired records, `compact` keeps the newest record of each key.",
  ),
  "log.cleaner.enable": used("false: compacted topics keep all records."),
  "log.cleaner.backoff.ms": used("How often compacted partitions are checked."),
  "log.cleaner.dedupe.buffer.size": used(
    "Memory for the keys of the compacted partitions that are being processed, 30 bytes each. At most `catch.up.memory.bytes`. Keys that do not fit wait for the next run.",
  ),
  "log.cleaner.threads": used(
    "Number of partitions that are compacted at the same time. Up to 16 small partitions count as one. More threads help if the object store is slow. They share `log.cleaner.dedupe.buffer.size`.",
  ),
  "log.cleaner.delete.retention.ms": used("The default of delete.retention.ms."),
  "log.cleaner.max.compaction.lag.ms": used("The default of max.compaction.lag.ms."),
  "log.cleaner.min.cleanable.ratio": used("The default of min.cleanable.dirty.ratio."),
  "log.cleaner.min.compaction.lag.ms": used("The default of min.compaction.lag.ms."),
  "log.flush.interval.messages": reported,
  "log.flush.interval.ms": reported,
  "log.index.interval.bytes": used("The default of index.interval.bytes."),
  "log.index.size.max.bytes": used("The default of segment.index.bytes."),
  "log.local.retention.bytes": reported,
  "log.local.retention.ms": reported,
  "log.preallocate": reported,
  "log.retention.bytes": used("Size above which the oldest committed records of a partition are deleted."),
  "log.retention.check.interval.ms": used("How often partitions are checked for expired records."),
  "log.retention.hours": used("Age in hours after which records are deleted. `log.retention.ms` wins."),
  "log.retention.minutes": used("Retention in minutes. It overrides `log.retention.hours`."),
  "log.retention.ms": used("Retention in milliseconds. It overrides `log.retention.minutes` and `log.retention.hours`."),
  "log.roll.hours": used("The default of segment.ms, in hours. `log.roll.ms` wins."),
  "log.roll.ms": used("The default of segment.ms."),
  "log.roll.jitter.hours": reported,
  "log.roll.jitter.ms": reported,
  "log.segment.bytes": used("The default of segment.bytes."),
  "log.segment.delete.delay.ms": reported,
  "unclean.leader.election.enable": reported,
  "log.dir": used("Like `log.dirs`, if that is not set. Its default is not used."),
  "log.dirs": used("The defaults of `wal` and `object.store` lie in its first folder. See [Where the data is](#where-the-data-is)."),
  "cordoned.log.dirs": replaced("`weir cluster drain ID --keep-empty` keeps partitions away from a broker."),
  "log.cleaner.io.max.bytes.per.second": replaced("`merge.bytes.per.second` limits log compaction."),
  "queued.max.request.bytes": replaced("`request.memory.bytes` limits the memory of requests."),
  "replica.selector.class": replaced("Consumers read in their own zone with `zone.relay.ports`."),
  "process.roles": kraft,
  "initial.broker.registration.timeout.ms": kraft,
  "broker.heartbeat.interval.ms": kraft,
  "broker.session.timeout.ms": kraft,
  "metadata.log.dir": kraft,
};

const KRAFT_PREFIXES = ["controller.", "metadata.log.", "metadata.max."];

/** The name of a setting of the broker. A misspelled one does not compile. */
export type SettingName = KafkaSettingName | (typeof WEIR_SETTINGS)[number]["name"];

function meaningOf(setting: KafkaSetting): Meaning {
  const named = KAFKA_MEANINGS[setting.name];
  if (named !== undefined) return named;
  if (KRAFT_PREFIXES.some((prefix) => setting.name.startsWith(prefix))) return kraft;
  return { meaning: "none", note: "" };
}

function joinKafka(setting: KafkaSetting<KafkaSettingName>): Setting<SettingName> {
  const { meaning, note, default: ourDefault } = meaningOf(setting);
  const joined: Setting<SettingName> = { ...setting, origin: "kafka", meaning, note };
  return ourDefault === undefined ? joined : { ...joined, default: ourDefault, kafkaDefault: setting.default };
}

/** All settings by name. Kafka's come first, in Kafka's order, and then Weir's. */
export const SETTINGS: ReadonlyMap<string, Setting<SettingName>> = new Map(
  [...KAFKA_SETTINGS.map(joinKafka), ...WEIR_SETTINGS].map((setting) => [setting.name, setting]),
);

/** The prefixes of Kafka's settings whose names contain a user-chosen part, such as the listener's name in `listener.name.NAME.KEY`. */
const PREFIXES_BEFORE_FREE_PART = [
  "listener.name.",
  "config.providers.",
  "rlmm.config.",
  "rsm.config.",
  "kafka.metrics.",
  "metrics.context.",
];

export function hasFreePart(name: string): boolean {
  return PREFIXES_BEFORE_FREE_PART.some((prefix) => name.startsWith(prefix));
}
