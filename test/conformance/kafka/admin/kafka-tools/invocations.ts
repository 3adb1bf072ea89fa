/**
 * Invocations of Kafka's command-line tools, in the order in which they run. `@` stands for the broker's address and the login, DIR for a folder with FILES, `<<<` for
 * what the tool reads.
 */

/** By name, in DIR. */
export const FILES: Readonly<Record<string, string>> = {
  "delete.json":
    '{"partitions": [{"topic": "orders", "partition": 0, "offset": 1}, {"topic": "missing", "partition": 0, "offset": 1}], "version": 1}',
  "topics.json": '{"topics": [{"topic": "orders"}], "version": 1}',
  "move.json": '{"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [1]}]}',
  "elect.json": '{"partitions": [{"topic": "orders", "partition": 0}, {"topic": "missing", "partition": 0}]}',
  "retention.properties": "retention.ms=4000000\n",
};

const lines = (text: string): readonly string[] => text.trim().split("\n");

/** On a broker without security. */
export const OPEN = lines(String.raw`
topics @ --list
topics @ --create --topic orders --partitions 3 --config retention.ms=3600000
topics @ --create --topic orders
topics @ --create --topic orders --if-not-exists
topics @ --create --topic a/b
topics @ --create --topic one --config no.such=1
topics @ --create --topic one --config retention.ms=soon
topics @ --create --topic one --partitions 0
topics @ --create --topic one.two
topics @ --create --topic one_two
topics @ --create --topic three --replication-factor 3
topics @ --delete --topic three --if-exists
topics @ --create --topic assigned --replica-assignment 1,1
topics @ --describe --topic orders
topics @ --describe --topic missing
topics @ --describe --topic missing --if-exists
topics @ --describe --topics-with-overrides
topics @ --describe --under-replicated-partitions
topics @ --describe --unavailable-partitions
topics @ --describe --under-min-isr-partitions
topics @ --describe --at-min-isr-partitions
topics @ --alter --topic orders --partitions 4
topics @ --alter --topic orders --partitions 2
topics @ --alter --topic missing --partitions 2
topics @ --delete --topic one.two
topics @ --delete --topic missing
topics @ --delete --topic missing --if-exists
console-producer @ --topic orders --reader-property parse.key=true --reader-property key.separator=: <<< a:1\nb:2\nc:3\nd:4\ne:5\n
console-producer @ --topic automatic <<< x\n
console-consumer @ --topic orders --from-beginning --max-messages 5 --group readers --formatter-property print.key=true --formatter-property print.partition=true --formatter-property print.offset=true
console-consumer @ --topic orders --partition 0 --offset earliest --timeout-ms 2000
console-consumer @ --topic missing --from-beginning --timeout-ms 2000
get-offsets @ --topic orders
get-offsets @ --topic orders --time earliest
get-offsets @ --topic automatic --time max-timestamp
get-offsets @ --topic orders --time -4
get-offsets @ --topic orders --time latest-tiered
get-offsets @ --topic-partitions orders:0-2 --exclude-internal-topics
get-offsets @ --topic missing
consumer-groups @ --list
consumer-groups @ --list --state --type
consumer-groups @ --describe --group readers
consumer-groups @ --describe --group readers --members --verbose
consumer-groups @ --describe --group readers --state
consumer-groups @ --describe --group missing
consumer-groups @ --describe --all-groups --offsets --verbose
consumer-groups @ --group readers --topic orders --reset-offsets --to-earliest --dry-run
consumer-groups @ --group readers --topic orders:0 --reset-offsets --shift-by -1 --execute
consumer-groups @ --group readers --all-topics --reset-offsets --to-latest --export --execute
consumer-groups @ --group readers --topic orders:3 --delete-offsets
consumer-groups @ --group readers --topic missing --delete-offsets
groups @ --list
groups @ --list --consumer
groups @ --list --group-type classic
groups @ --list --share
streams-application-reset @ --application-id readers --input-topics orders --dry-run
streams-application-reset @ --application-id readers --input-topics missing
consumer-groups @ --delete --group readers
consumer-groups @ --delete --group missing
delete-records @ --offset-json-file DIR/delete.json
leader-election @ --election-type preferred --all-topic-partitions
leader-election @ --election-type preferred --topic orders --partition 0
leader-election @ --election-type unclean --topic orders --partition 0
leader-election @ --election-type preferred --path-to-json-file DIR/elect.json
reassign-partitions @ --generate --topics-to-move-json-file DIR/topics.json --broker-list 1
reassign-partitions @ --execute --reassignment-json-file DIR/move.json --throttle 1000000
reassign-partitions @ --list
reassign-partitions @ --verify --reassignment-json-file DIR/move.json
reassign-partitions @ --cancel --reassignment-json-file DIR/move.json
log-dirs @ --describe --topic-list orders
log-dirs @ --describe --broker-list 9
configs @ --entity-type topics --entity-name orders --describe
configs @ --entity-type topics --entity-name orders --describe --all
configs @ --entity-type topics --entity-name orders --alter --add-config retention.bytes=1000,cleanup.policy=[compact,delete]
configs @ --entity-type topics --entity-name orders --alter --add-config-file DIR/retention.properties
configs @ --entity-type topics --entity-name orders --alter --delete-config retention.bytes,no.such
configs @ --entity-type topics --entity-name orders --alter --add-config retention.ms=soon
configs @ --entity-type topics --entity-name missing --describe
configs @ --entity-type topics --describe
configs @ --entity-type brokers --entity-name 1 --alter --add-config log.cleaner.threads=2
configs @ --entity-type brokers --entity-name 1 --alter --add-config node.id=2
configs @ --entity-type brokers --entity-name 1 --describe
configs @ --entity-type brokers --entity-default --alter --add-config log.retention.ms=7200000
configs @ --entity-type brokers --entity-default --describe
configs @ --entity-type brokers --entity-name 9 --describe
configs @ --entity-type broker-loggers --entity-name 1 --describe
configs @ --entity-type broker-loggers --entity-name 1 --alter --add-config kafka.server=DEBUG
configs @ --entity-type groups --entity-name readers --alter --add-config consumer.session.timeout.ms=50000
configs @ --entity-type groups --entity-name readers --describe
configs @ --entity-type users --entity-name ann --alter --add-config producer_byte_rate=1000,consumer_byte_rate=2000
configs @ --entity-type users --entity-name ann --entity-type clients --entity-name app --alter --add-config request_percentage=50
configs @ --entity-type users --entity-default --alter --add-config producer_byte_rate=50000000
configs @ --entity-type clients --entity-name app --alter --add-config producer_byte_rate=few
configs @ --entity-type ips --entity-name 10.0.0.1 --alter --add-config connection_creation_rate=10
configs @ --entity-type users --entity-name ann --alter --add-config SCRAM-SHA-256=[iterations=8192,password=secret]
configs @ --entity-type users --entity-name ann --alter --add-config SCRAM-SHA-256=[iterations=1,password=secret]
configs @ --entity-type users --describe
configs @ --entity-type clients --describe
configs @ --entity-type ips --describe
configs @ --entity-type users --entity-name ann --alter --delete-config SCRAM-SHA-256
configs @ --entity-type users --entity-name ann --alter --delete-config SCRAM-SHA-256
acls @ --list
acls @ --add --allow-principal User:ann --operation Read --topic orders
features @ describe
features @ upgrade --feature transaction.version=2
features @ downgrade --feature transaction.version=0
features @ upgrade --feature no.such=1
features version-mapping
features feature-dependencies --feature transaction.version=2
metadata-quorum @ describe --status
metadata-quorum @ describe --replication
metadata-quorum @ remove-controller --controller-id 5 --controller-directory-id bbbbbbbbbbbbbbbbbbbbbb
cluster cluster-id @
cluster list-endpoints @
cluster unregister @ --id 9
transactions @ list
transactions @ describe --transactional-id missing
transactions @ describe-producers --topic orders --partition 0
transactions @ find-hanging --broker-id 1
transactions @ abort --topic orders --partition 0 --start-offset 0
transactions @ forceTerminateTransaction --transactionalId missing
topics @ --create --topic perf
producer-perf-test @ --topic perf --num-records 1000 --record-size 100 --throughput -1
producer-perf-test @ --topic perf --num-records 1000 --record-size 100 --throughput -1 --transactional-id perf --transaction-duration-ms 100
consumer-perf-test @ --topic perf --num-records 1000
e2e-latency @ --topic perf --num-records 10 --producer-acks all --record-size 100
transactions @ list
transactions @ describe --transactional-id perf
verifiable-producer @ --topic verified --max-messages 3 --acks -1
verifiable-consumer @ --topic verified --group-id verifier --max-messages 3 --reset-policy earliest
streams-groups @ --list
replica-verification --broker-list ADDRESS --topics-include orders --report-interval-ms 500
topics @ --list --exclude-internal
`);

/** As the administrator of a broker with logins and ACLs. */
export const ADMIN = lines(String.raw`
topics @ --create --topic orders --partitions 2
topics @ --create --topic secret
acls @ --list
acls @ --add --allow-principal User:bob --operation Describe --topic orders
acls @ --add --allow-principal User:bob --producer --topic written
acls @ --add --allow-principal User:bob --consumer --topic read --group readers --resource-pattern-type prefixed
acls @ --add --allow-principal User:bob --producer --topic written --idempotent --transactional-id t
acls @ --add --deny-principal User:eve --deny-host 10.0.0.1 --operation All --cluster
acls @ --add --allow-principal User:bob --operation Create --topic orders --group g
acls @ --add --allow-principal bob --operation Read --topic orders
acls @ --list --topic orders
acls @ --list --principal User:bob
acls @ --list --topic read-this --resource-pattern-type match
acls @ --remove --force --allow-principal User:bob --consumer --topic read --group readers --resource-pattern-type prefixed
acls @ --remove --force --cluster
acls @ --list
topics @ --describe --topic orders
cluster cluster-id @
console-producer @ --topic secret <<< x\n
console-consumer @ --topic secret --from-beginning --max-messages 1 --group g
broker-api-versions @
delegation-tokens @ --describe
`);

/** As a user who may describe the topic orders. */
export const USER = lines(String.raw`
topics @ --list
topics @ --describe --topic orders
topics @ --describe --topic secret
topics @ --create --topic new
topics @ --delete --topic orders
topics @ --alter --topic orders --partitions 5
console-producer @ --topic orders <<< x\n
console-consumer @ --topic orders --from-beginning --timeout-ms 3000 --group g
console-consumer @ --topic secret --from-beginning --timeout-ms 3000 --group g
get-offsets @
get-offsets @ --topic secret
consumer-groups @ --list
consumer-groups @ --describe --group g
consumer-groups @ --delete --group g
groups @ --list
configs @ --entity-type topics --entity-name orders --describe
configs @ --entity-type topics --entity-name orders --alter --add-config retention.ms=1000
configs @ --entity-type brokers --entity-name 1 --describe
configs @ --entity-type users --describe
acls @ --list
acls @ --add --allow-principal User:bob --operation All --topic secret
delete-records @ --offset-json-file DIR/delete.json
leader-election @ --election-type preferred --topic orders --partition 0
reassign-partitions @ --list
log-dirs @ --describe
features @ describe
features @ upgrade --feature transaction.version=2
metadata-quorum @ describe --status
cluster cluster-id @
cluster unregister @ --id 9
transactions @ list
transactions @ describe --transactional-id t
transactions @ describe-producers --topic secret --partition 0
producer-perf-test @ --topic orders --num-records 1 --record-size 10 --throughput -1
`);

/** On a broker with the groups of `queue-groups.ts`. */
export const QUEUES = lines(`
configs @ --entity-type groups --entity-name workers --alter --add-config share.auto.offset.reset=earliest,share.delivery.count.limit=3
configs @ --entity-type groups --entity-name workers --alter --add-config share.delivery.count.limit=99
configs @ --entity-type groups --entity-name workers --describe
console-share-consumer @ --topic jobs --group workers --max-messages 3 --release
console-share-consumer @ --topic jobs --group workers --max-messages 3 --formatter-property print.offset=true --formatter-property print.delivery=true
share-groups @ --list
share-groups @ --list --state
share-groups @ --list --state Empty
share-groups @ --describe --group workers
share-groups @ --describe --group workers --state
share-groups @ --describe --group busy --offsets --verbose
share-groups @ --describe --group busy --members --verbose
share-groups @ --describe --group busy --state --verbose
share-groups @ --describe --group missing
share-groups @ --describe --group running
share-groups @ --group workers --topic jobs --reset-offsets --to-earliest --dry-run
share-groups @ --group workers --all-topics --reset-offsets --to-latest --execute
share-groups @ --group workers --topic jobs:0 --reset-offsets --to-earliest --execute
share-groups @ --group busy --topic jobs --reset-offsets --to-earliest --execute
share-groups @ --group fresh --topic jobs --reset-offsets --to-earliest --execute
share-groups @ --describe --all-groups --offsets --verbose
console-share-consumer @ --topic jobs --group fresh --max-messages 3 --reject
share-groups @ --group workers --topic jobs --delete-offsets
share-groups @ --group workers --topic missing --delete-offsets
share-groups @ --group busy --topic jobs --delete-offsets
share-groups @ --delete --group busy
share-groups @ --delete --group missing
share-groups @ --delete --group workers
streams-groups @ --list
streams-groups @ --list --state
streams-groups @ --describe --group running
streams-groups @ --describe --group running --offsets --verbose
streams-groups @ --describe --group running --members --verbose
streams-groups @ --describe --group running --state --verbose
streams-groups @ --describe --group running --topology
streams-groups @ --describe --group stopped --state
streams-groups @ --describe --group missing
streams-groups @ --describe --group busy
streams-groups @ --group stopped --input-topic jobs --reset-offsets --to-earliest --dry-run
streams-groups @ --group stopped --all-input-topics --reset-offsets --shift-by 1 --execute
streams-groups @ --group running --input-topic jobs --reset-offsets --to-earliest --execute
streams-groups @ --group running --input-topic jobs --delete-offsets
groups @ --list --share
groups @ --list --streams
consumer-groups @ --describe --group busy
streams-groups @ --group stopped --input-topic jobs --delete-offsets
streams-groups @ --delete --group running
streams-groups @ --delete --group stopped --delete-all-internal-topics
topics @ --list --exclude-internal
broker-api-versions @
console-consumer @ --topic __share_group_state --from-beginning --timeout-ms 1500 --formatter org.apache.kafka.tools.consumer.group.share.ShareGroupStateMessageFormatter
console-consumer @ --topic __consumer_offsets --from-beginning --timeout-ms 1500 --formatter org.apache.kafka.tools.consumer.ShareGroupMessageFormatter
`);
