/**
 * Every log event with its meaning. The names are fixed, because scripts wait for them. A test compares the list with the events that are
 * logged.
 */
import type { OlderEventName } from "./older-names.ts";

export const EVENTS = {
  "broker.started":
    "The broker serves clients. One line names version, cluster id, node id, listeners, WAL, object store and what was probed.",
  "console.started": "The address of the console, and whether it is open or needs a login. Or why it is off.",
  "broker.draining":
    "SIGTERM or SIGINT was received, or the broker ends after a notice. The broker uploads the rest of the WAL, hands its partitions over to other brokers if there are any, and finishes open requests.",
  "broker.stopped": "The process is about to exit, or to be held after a notice. The line says how long the drain took.",
  "broker.leaving": "The cloud will end this machine. The broker receives no partitions, and serves until others have its own.",
  "broker.leave-waits":
    "A leaving broker keeps its partitions for now. `cause` is `no-receiver`, `overload` (it waits for a new broker) or `failure`.",
  "broker.stays": "The notice was withdrawn before the drain began. The broker is ready again, and can receive partitions.",
  "broker.held":
    "The process has no broker and no Kafka listeners because of a notice. It starts one when the notice has been gone for 60 s.",
  "loop.paused":
    "The event loop was busy for 100 ms or more, and all requests have waited. `work` took `workMs` of it. `logger.level=debug` shows each pause from 5 ms on. If `cpuMs` is far below `pauseMs`, the machine did not let the broker run.",
  "decoder.limit-exceeded":
    "A schema or a record was refused, because it needs more than `schema.decoder.timeout.ms` or `schema.decoder.memory.bytes`. The decoder process is replaced.",
  "decoder.unconfined":
    "The kernel or the container has refused a restriction of the decoder process. Schemas are parsed all the same. Allow the system call `seccomp`.",
  "decoder.failed": "The decoder process could not be started, has ended, or has not answered correctly. The next job starts a new one.",
  "decoder.bug": "A schema or a record was refused because of a bug in Weir. Report the line, which has the stack.",
  "table.created": "The table of a topic was created. The line has its name, its mode and its folder.",
  "table.evolved": "A record needed new or wider columns, and they were added to its table.",
  "table.waiting":
    "A table does not advance, because a broker, the registry, the catalog or the store is unavailable. It goes on by itself.",
  "table.stopped": "A table does not advance until an operator acts. The line has the cause and the remedy. It is tried again each minute.",
  "table.resumed": "The cause of an earlier `table.waiting` or `table.stopped` is gone.",
  "table.gap":
    "A topic has deleted or compacted offsets before its table had them. The table continues with what is left, and records the gap.",
  "table.catching-up": "A table converts a long backlog. The line has the remaining offsets, and is repeated once a minute at most.",
  "table.result-dropped":
    "A table has changed since a job began, usually with its committer. `cause` is `offsets`, `files`, `floor` or `keys`. Whatever the table still lacks is converted again.",
  "table.upkeep-failed":
    "A merge of a table's files or its hourly sweep has failed, and is repeated later. New records still reach the table.",
  "table.dropped": "A table of the built-in catalog was dropped, by a command or because its topic was deleted. Its files stay for a day.",
  "table.retention-applied":
    "Files were removed from a table because of `weir.table.retention.ms`. Earlier snapshots have them for `weir.table.history.ms`.",
  "table.folder-emptied": "The files of a table that was dropped a day ago were deleted.",
  "table.folder-left":
    "The folder of a dropped table is not emptied, because it is outside `table.store` or belongs to the original of this cluster. Delete it if nobody uses it.",
  "table.job-failed": "This broker could not convert records or merge files for a table. The committer tries again, or stops the table.",
  "table.record-too-costly":
    "A record, or its schema, exceeds the processor time of a worker or `table.worker.memory.bytes`. It becomes an error row. Report a line that has a stack.",
  "table.worker-failed":
    "A worker process for tables has exceeded a limit, has ended, or has not answered correctly. A new one repeats its work. Report a line that has a stack.",
  "table.worker-unconfined":
    "The kernel or the container has refused a restriction of the workers of tables. They work all the same. Allow the system call `seccomp`.",
  "parcels.failing": "A parcel could not be stored in time. Relayed records cross zones directly until the object store answers again.",
  "parcels.working": "Parcels are stored again.",
  "parcels.zone-bucket-failing":
    "The bucket of this broker's zone fails or is slow. Parcels go to the cluster's bucket, so relayed records take longer.",
  "parcels.zone-bucket-working": "Parcels go to the bucket of this broker's zone again.",
  "parcels.zone-bucket-unused": "`zone.buckets` is set, but parcels go to the cluster's bucket. The message says why.",
  "parcels.unreadable": "A parcel of another broker is missing, damaged or late. That broker sends the records directly.",
  "relay.read-failed": "A relay could not read the segment objects that the owner named. The owner reads them instead.",
  "relay.gone":
    "A broker to which this owner has sent consumers has stopped or is down. Their partitions get a new leader epoch, and keep their owner.",
  "relay.unreached": "This broker has not reached these brokers of other zones for 5 s. It does not relay for them any more.",
  "relay.reaches": "This broker can relay for all running brokers of other zones again.",
  "cloud.watching": "The machine is in this cloud, or `cloud` says so. Its metadata service is asked for notices once a second.",
  "cloud.notice": "The cloud has a new notice for this machine. The line has its kind and the time that is left.",
  "cloud.notice-gone": "The cloud has withdrawn or changed a notice, or its time is long over.",
  "cloud.unreadable": "The metadata service gives no valid answer. The broker serves, but the machine may end without a drain.",
  "cloud.readable": "The metadata service answers again.",
  "broker.waiting": "The WAL is in use, perhaps because another broker hands over what this one left. The start goes on when it is free.",
  "broker.woken":
    "The process was stopped, suspended or too busy to answer. Requests wait until the broker has read what others have changed meanwhile.",
  "broker.ended": "Another broker has left the cluster, or it was dead and its partitions were handed over.",
  "broker.keeps-copies":
    "A broker stops while other WALs depend on its copies, because it could not upload them. It exits with code 1. Keep its device.",
  "broker.keeps-partitions":
    "A broker that stops could not hand its partitions over. They wait for its next start, or until another broker recovers them.",
  "broker.wal-needed":
    "A broker could not record its stop in the object store. Partitions may still wait for its WAL. Start it with the same WAL, and stop it again before you replace the WAL.",
  "broker.unregistered": "A broker that had left the cluster was removed from its metadata, because a client asked for it.",
  "broker.unregister-failed":
    "A broker could not be removed, because the metadata log could not be written in time. The client receives a retriable error.",
  "supervisor.started": "`weir start` runs several brokers (`brokers`). Lines of one of them have its node id as `broker`.",
  "supervisor.restarts": "One of several brokers has ended by itself. It is started again after the pause that the line names.",
  "supervisor.stopped": "All of several brokers have ended. The process is about to exit.",
  "suspicion.opened": "Another broker is silent, or cannot use the object store. It is asked to answer through the metadata log.",
  "suspicion.closed": "A broker that this one had suspected has answered. It keeps its partitions.",
  "suspicion.answered": "This broker was suspected, and has answered. It was busy, or the network between brokers has a fault.",
  "suspicion.accepted": "This broker is cut off from most brokers. It does not answer its suspicion, so that they take it over.",
  "partitions.offline":
    "Partitions have no leader, because their broker is down. The line says why, and what to do. It repeats every 5 minutes.",
  "takeover.adopted": "The partitions of a broker that had stopped with an empty WAL were given to the living brokers.",
  "takeover.overtaken": "A takeover has changed nothing, because the broker has answered or changed sides, or another takeover was first.",
  "takeover.started":
    "Another broker has ended, or has not answered its suspicion. Its WAL is recovered, and its partitions go to the living brokers.",
  "takeover.waiting": "A command or a starting broker has suspected a broker that may still run, and waits 10 s for its answer.",
  "takeover.side-unreachable": "One side of a failed broker's WAL cannot be read. The takeover uses the other one, if it has it.",
  "takeover.awaits-side": "A takeover has only one side of a mirror, and waits for the other one, which may have more records.",
  "takeover.end-assumed":
    "A takeover goes on with only one side of a mirror. If the other one returns with more records, they are rescued.",
  "takeover.done": "The partitions of a dead broker were handed over. The line says how many, and how long it took.",
  "takeover.failed": "The partitions of a dead broker could not be handed over. The line before it says why. It is tried again.",
  "takeover.refused":
    "A broker has ended or is stopped, and its WAL is a file on a network file system. Its partitions wait until it is started again.",
  "takeover.interrupted":
    "A takeover has released the WAL, because the object store is unavailable or the broker has registered again. It begins again by itself.",
  "recovery.waiting": "A takeover or a recovery command waits for the object store.",
  "recovery.unassigned":
    "`weir wal abandon` has reached no broker that takes the partitions. Start a broker, or repeat the command where the brokers' `peer.listener` can be reached.",
  "recovery.resumed": "The object store answers again, and the takeover or recovery command continues.",
  "peer.silent": "Another broker does not answer, but its process lives. Nothing is moved.",
  "peer.killed":
    "The process of another broker was stopped (SIGSTOP) and did not answer. It was ended, so that others can serve its partitions.",
  "broker.fenced":
    "This broker was taken over, another process has registered with its node id, or its WAL has failed. It closes all connections and exits with code 70. The message says whether action is needed.",
  "broker.lease-lost":
    "A broker with a remote side has reached neither the metadata log nor the holder of its WAL for 10 s. It may have been taken over, so clients get retriable errors and `/readyz` fails.",
  "broker.lease-renewed": "The broker has read the metadata log again, was not taken over, and serves its clients.",
  "broker.unconfirmed":
    "An answer from memory, such as an offset, was replaced by a retriable error. The broker could not confirm within 3 s that it was not taken over.",
  "broker.crashed": "A bug: an assertion failed or an unexpected error was thrown. The process exits.",
  "config.warning": "A known setting was set that has no effect here.",
  "config.altered": "Settings of a topic, a broker or a group were changed at run time.",
  "config.alter-failed": "Settings could not be changed, because the metadata log could not be written in time.",
  "acl.refused":
    "ACLs refused an operation to a client. One line an hour for each principal, address, request, operation and resource, with a count. Belongs to the audit log (`audit.log`).",
  "acl.would-refuse":
    "ACLs would refuse an operation to a client, and did not because of `authorizer.log.only`. Logged once for each principal, operation and resource. Belongs to the audit log.",
  "admin.action":
    "A client has changed topics, groups, settings, users, ACLs or the cluster, or tried to. The line says who, from where, what and with which result. Logged where there is an authorizer, or with `audit.log`, to which it belongs.",
  "audit.log-failed": "The file of `audit.log` cannot be written. Its lines are in the ordinary log until it can.",
  "acl.invalid-host": "A stored ACL applies to no client, because its host is neither an IP address nor a valid network.",
  "acl.groups-ignored": "ACLs or `super.users` name a group, and groups have no effect below cluster format 16.",
  "acl.created": "A client created ACLs.",
  "acl.deleted": "A client deleted ACLs.",
  "acl.change-failed": "ACLs could not be changed, because the metadata log could not be written in time.",
  "authorizer.differs":
    "Living brokers of the cluster differ in whether and how they check ACLs. Expected during a rolling restart that changes the authorizer; otherwise give all brokers the same settings.",
  "authorizer.agrees": "All living brokers check ACLs alike again.",
  "link.rights-copied": "A link has set or removed ACLs and quotas as its source has them.",
  "quota.altered": "Client quotas were changed. The line names whom they are for.",
  "quota.alter-failed": "Client quotas could not be changed, because the metadata log could not be written in time.",
  "feature.updated": "A client raised or lowered the finalized level of a feature.",
  "feature.format-old":
    "`share.version` or `streams.version` was raised, but has no effect yet. Run `weir features upgrade weir.format=9`.",
  "feature.update-failed": "Feature levels could not be changed, because the metadata log could not be written in time.",
  "server.accept-paused":
    "The limit of file descriptors or connections (`max.connections`) is reached. New connections wait in the listen backlog.",
  "server.accept-resumed": "New connections are accepted again.",
  "server.excess-closed": "`max.connections` was lowered below the number of open connections. Those idle for longest were closed.",
  "connection.refused": "A new connection was closed, because its address already has `max.connections.per.ip` connections.",
  "connection.throttled":
    "A new connection was closed, because its address opens more a second than its quota `connection_creation_rate`. One line a minute for each address, with a count.",
  "connection.closed-by-broker":
    "The broker closed a connection because of what the client sent or did not send. The line names reason, client, API and version. For clients that have not named themselves, one line a minute for each address and reason, with a count.",
  "connection.tls-refused":
    "The TLS handshake with a client has failed. The line says why: no TLS at all, an invalid certificate, an old TLS version. One line a minute for each address and reason.",
  "certificate.renewed": "The files of a TLS listener have changed. New connections see the new certificate, open ones go on.",
  "certificate.renewal-failed": "The files of a TLS listener have changed and cannot be used. The old certificate stays in force.",
  "certificate.expires": "The certificate of a TLS listener has expired, or expires within 14 days.",
  "connection.bans-unfiltered":
    "The kernel refuses to ignore addresses whose logins fail too often. Each of their connections is accepted and closed instead, which costs more CPU. Once in the life of a broker.",
  "connection.ignored":
    "An address has sent a listener without TLS and logins something other than Kafka requests, a hundred times in a second. The kernel ignores its new connections there for a second.",
  "login.failed":
    "A client could not log in, or sent something else first. One line a minute for each address and reason, with a count. `user` is named only if it exists, or if the issuer of its token or ticket has signed it. For Kerberos, `remedy` says what to do, and `detail` has the words of the library.",
  "login.groups-unknown":
    "Some groups of a token or of single sign-on are unknown, so the DENY of every group applies to the login. One line an hour for each user and reason. `remedy` says what to do.",
  "console.login":
    "A user has logged in to the console or the Iceberg catalog, with a password or by single sign-on. The line says who and from where. Belongs to the audit log.",
  "console.logout": "A user has logged out of the console. Belongs to the audit log.",
  "console.sso-failed":
    "A login by single sign-on has failed: the provider is unavailable, its answer is not valid, or the account is refused. One line a minute for each address, account and reason. Belongs to the audit log.",
  "oauth.keys-failed":
    "The keys that sign tokens for OAUTHBEARER cannot be read. The broker tries again. Keys that were read before stay in force. Without any, these logins are refused.",
  "oauth.keys-loaded": "The keys for OAUTHBEARER were read, after attempts that had failed.",
  "login.ended":
    "Users were deleted, delegation tokens have expired or were removed, or a tenant was closed or created. Their connections were closed.",
  "tenant.changed": "A client has created, changed, closed or reopened a tenant. The line has its administrators and limits.",
  "tenant.change-failed": "A tenant could not be changed, because the metadata log could not be written in time.",
  "token.created": "A client created a delegation token. The line names its id and its owner.",
  "token.renewed": "A client renewed a delegation token, or changed when it expires.",
  "token.removed": "A client removed a delegation token.",
  "token.expired": "Expired delegation tokens were removed.",
  "token.change-failed": "Delegation tokens could not be changed, because the metadata log could not be written in time.",
  "token.key-differs":
    "`delegation.token.secret.key` of this broker is not that of the brokers in the line. Tokens of one are refused by the other. During a change of the key it is expected until the last broker is restarted.",
  "token.key-changed":
    "`delegation.token.secret.key` is another one than at the last start. Clients cannot log in with the tokens that were issued before.",
  "token.key-unknown":
    "`delegation.token.secret.key` could not be compared with that of the other brokers, because the metadata log could not be written in time.",
  "user.created": "`--add-scram` or `KAFKA_CLIENT_USERS` has created a user.",
  "user.exists": "The user of `--add-scram` or `KAFKA_CLIENT_USERS` exists already, and was not changed.",
  "user.altered": "A client has set or deleted a credential of a user.",
  "user.alter-failed":
    "A credential could not be changed, because the metadata log could not be written in time. The client receives a retriable error.",
  "request.failed": "A request failed with an unexpected error. Its connection was closed.",
  "group.loaded": "The groups of a partition of `__consumer_offsets` are loaded and served.",
  "group.unloaded": "The groups of a partition are no longer served here, because the partition has moved or could not be written.",
  "group.move-not-told":
    "The new coordinator of a partition could not be told of sessions and leaves, for example because it has an earlier release. Absent members stay for a whole session.",
  "group.load-waits": "Groups cannot be loaded yet, because their records cannot be read now. Loading is retried.",
  "group.load-failed":
    "A partition of `__consumer_offsets` contains a batch that cannot be decoded. Its groups are not served. Loading is retried.",
  "group.record-unreadable":
    "A record of `__consumer_offsets` is damaged or forged, and is left out. Its group or offset keeps what the record before it said. The log's next rewrite removes it.",
  "group.open-failed": "A partition of `__consumer_offsets` cannot be opened. Its groups are unavailable until it can.",
  "group.topic-not-created": "`__consumer_offsets` could not be created. The next request for a group retries.",
  "group.record-ignored": "A record of `__consumer_offsets` has a type that this version does not know. It is ignored.",
  "group.joined": "All members of a group have joined. The group waits for the leader's assignment.",
  "group.rebalancing": "A group rebalances. Its members are asked to rejoin.",
  "group.rebalanced": "A rebalance is complete. All members of the new generation have their assignments.",
  "group.member-expired": "A member was removed from its group, because it did not send a heartbeat, join or sync in time.",
  "group.deleted": "A group was deleted by a client, or because it was empty and had no offsets left.",
  "group.converted": "A group was converted online from the classic to the consumer protocol, or back. Its members keep their partitions.",
  "group.zone-rebalance":
    "A group is assigned again, because members or owners of partitions are in other zones now. Of `assigned` partitions, `local` are in their member's zone, and `possible` will be.",
  "group.share-state-lost":
    "Partitions of a share group have no state any more, because a WAL was lost or `__share_group_state` was deleted. They begin again at `share.auto.offset.reset`. To choose another start, stop the members and run `weir group reset`.",
  "group.share-state-waits":
    "The state of a share group's partitions cannot be initialized or deleted now. It is retried, and they are not assigned meanwhile.",
  "group.shutdown-requested": "A member of a streams group had a fatal error, and asked all members of the group to stop.",
  "group.not-stored": "The state of a group is too large for one batch of `__consumer_offsets`. It was not written.",
  "share.state-loaded": "A partition of `__share_group_state` is loaded and served.",
  "share.state-unloaded": "A partition of `__share_group_state` is no longer served here. The line names the reason.",
  "share.state-load-waits":
    "A partition of `__share_group_state` cannot be read to its end. Its share-partitions wait. Loading is retried.",
  "share.state-open-failed": "A partition of `__share_group_state` cannot be opened. Its share-partitions wait until it can.",
  "share.topic-not-created": "`__share_group_state` could not be created. The next request for a share group retries.",
  "share.dead-letters-dropped":
    "Records of a share group were archived without dead letters, because a setting is wrong. The line names it. The records are still in their topic.",
  "share.dead-letters-wait":
    "Dead letters cannot be written now. They are retried, and their records hold the share group's start offset until then.",
  "share.record-unreadable":
    "A record of `__share_group_state` is damaged, forged or of an unknown type, and is left out. Records may be delivered again. The log's next rewrite removes it.",
  "registry.changed":
    "A client has registered, imported or deleted a schema, or changed a setting of the schema registry. The line says who, from where and what. Belongs to the audit log.",
  "registry.listening": "The address of `schema.registry.listener`, and whether it is open or needs a login.",
  "registry.loaded":
    "This broker has read `_schemas`, and serves the schema registry. `writable=false`: another registry writes that topic.",
  "registry.unloaded": "The schema registry is no longer served here. The line names the reason.",
  "schema.batch-refused":
    "A topic with schema validation has refused a batch. The message names the id and the subject, or the field. With `reason=unavailable` the registry or the checker process did not respond, and the producer retries.",
  "schema.value-invalid":
    "A topic with `weir.schema.check=warn` has stored a value that does not match its schema. The line has the field, and the offset of the batch's first such record.",
  "registry.load-waits": "`_schemas` cannot be opened or read to its end. Requests to the schema registry wait. Loading is retried.",
  "registry.topic-not-created": "`_schemas` could not be created. It is retried while the request waits.",
  "registry.record-unreadable": "A record of `_schemas` is not in the format of a schema registry, and is left out.",
  "transaction.loaded": "The transactions of a partition of `__transaction_state` are loaded and served.",
  "transaction.unloaded":
    "The transactions of a partition are no longer served here, because the partition has moved or could not be written.",
  "transaction.load-waits": "Transactions cannot be loaded yet, because their records cannot be read now. Loading is retried.",
  "transaction.load-failed":
    "A partition of `__transaction_state` contains a batch that cannot be decoded. Its transactions are not served. Loading is retried.",
  "transaction.record-unreadable":
    "A record of `__transaction_state` is damaged or forged, and is left out. Its transactional id keeps what the record before it said. The log's next rewrite removes it.",
  "transaction.open-failed": "A partition of `__transaction_state` cannot be opened. Its transactions are unavailable until it can.",
  "transaction.topic-not-created": "`__transaction_state` could not be created. The next request for a transactional id retries.",
  "transaction.record-ignored": "A record of `__transaction_state` has a type that this version does not know. It is ignored.",
  "transaction.timed-out": "A transaction exceeded its timeout and is aborted.",
  "transaction.marker-waits": "A transaction marker cannot be written to a partition now. The write is retried.",
  "transaction.marker-refused":
    "A partition rejected a transaction marker, because a newer producer epoch or coordinator epoch has written there.",
  "transaction.reconciled":
    "A transaction that a lost WAL had left open was committed or aborted. `outcome` says which. See [Transactions](restore.md#transactions).",
  "transaction.in-doubt":
    "A transaction that a lost WAL may have left open cannot be ended yet, usually because its coordinator is offline or runs an earlier release. Consumers with `read_committed` wait for it. It is retried.",
  "transaction.ids-expired": "Transactional ids were removed, because they were not used for `transactional.id.expiration.ms`.",
  "transaction.not-stored": "The state of a transaction is too large for one batch of `__transaction_state`. It was not written.",
  "coordinator.rewritten":
    "The log of a partition of an internal topic was rewritten with its current state, because it was larger than 16 MiB and three times that state. No action is needed. A reader at an older offset goes on at the new log start, and finds everything from there on. An open transaction delays the rewrite; `kafka-transactions.sh find-hanging` finds it.",
  "coordinator.rewrite-failed": "The log of a partition of an internal topic could not be rewritten. It keeps its length.",
  "link.group-held":
    "The clients of a group wait, because the group cannot move from the source of a link yet. The message has the reason.",
  "link.group-moved": "A group of a link has moved to this cluster in some topics. Their offsets are no longer copied.",
  "link.group-returned": "A group that had moved runs at the source of its link again. Its offsets are copied again.",
  "link.created": "A link to another cluster was created.",
  "link.copy-failing": "This broker cannot copy some partitions of a link, and keeps trying. The line is repeated once a minute at most.",
  "link.offsets-skipped": "The source has deleted records before they were copied. The copy goes on at the source's log start.",
  "link.topic-stopped": "This broker has stopped the copy of a topic. The line has the reason and the remedy.",
  "link.updated": "The options of a link were changed.",
  "link.resynced": "A topic is a copy again. The line names the fork that keeps its former records.",
  "link.resync-failed": "The resync of a topic was refused or has not finished. The topic returns to its former state.",
  "link.deleted": "A link was deleted.",
  "link.topic-state": "A topic was linked, or has changed its state. The controller logs it. For a stopped topic the line has the cause.",
  "link.problem": "A link does not advance, for example because its source is down. `weir link status` shows the cause and the remedy.",
  "link.problem-ended": "The cause of an earlier `link.problem` or `link.source-in-use` is gone.",
  "link.source-in-use": "A client uses a topic at the source after its promotion or failover. What it writes there is not copied.",
  "link.forward-failed": "A batch for a linked topic could not be forwarded to the source and copied back. Its producer retries.",
  "log.repeated": "A log line repeated too often and was suppressed. The line says how many times.",
  "controller.elected": "This broker is now the controller: it writes the metadata log.",
  "controller.replaced": "Another broker is now the controller.",
  "metadata.snapshot": "A snapshot of the metadata was written (debug).",
  "metadata.snapshot-failed":
    "A metadata snapshot could not be written. The metadata log continues without it, and the next snapshot is tried later.",
  "metadata.snapshot-unreadable": "A metadata snapshot cannot be read. An older snapshot and the metadata log are used instead.",
  "metadata.waiting": "The metadata log cannot be read or written, because the object store is unavailable. The request is retried.",
  "peer.connected": "This broker is connected to another broker of the cluster.",
  "peer.disconnected": "A connection that another broker had made to this one has ended (debug).",
  "peer.lost": "The connection to another broker was lost, and the broker cannot be reached again at once. It has probably stopped.",
  "peer.unreachable":
    "Another broker of the cluster cannot be reached at its `peer.listener`. The line gives the reason. The connection is retried.",
  "peer.refused":
    "A connection to `peer.listener` was refused, because it did not come from a broker of this cluster. A takeover on another machine causes one when it checks that this broker lives.",
  "store.unavailable": "The object store does not answer or rejects requests. Requests are retried. Logged once a minute while it lasts.",
  "store.recovered": "The object store answers again. The line says how long it was unavailable.",
  "store.fault":
    "The bucket has lost `weir.cluster` or the metadata log, or ignores conditional writes. Logged once a minute while it lasts. See [the alert](alerts.md#store-fault).",
  "store.fault-gone": "The bucket has passed that check again, and the broker continues.",
  "cluster.object-restored": "`weir.cluster` was missing. It was created again, because `cluster.id` has named the cluster's real id.",
  "clock.doubted": "This machine's clock is more than a minute from the object store's, or has jumped. See [the alert](alerts.md#clock).",
  "clock.trusted": "The clocks agree again, or the jump is an hour old.",
  "start.waiting": "The start waits for the object store. The line names the step.",
  "start.resumed": "The start continues.",
  "objects.deleted": "Unreferenced segment objects were deleted after their grace period (debug).",
  "objects.orphans-deleted": "Objects that a stopped broker had left were deleted: segment objects that it never committed, and parcels.",
  "objects.delete-failed":
    "Some unreferenced objects could not be deleted. The deletion is retried. One line for each pass says how many were deleted and how many were not.",
  "objects.bucket-given-up":
    "A sweep has ended without a bucket that no setting names and that cannot be listed. If the bucket returns, the named folders are still in it.",
  "objects.page-unreadable":
    "A page without references is missing or damaged, so the objects that it lists are not deleted. See [the alert](alerts.md#page-undeletable).",
  "objects.paging-failed": "A page of replaced objects could not be written. They stay in the metadata until the next attempt.",
  "objects.unsettled":
    "An object of this broker has been neither committed nor written off for 15 minutes. Its later objects cannot be paged out until then. If the object store works, restart the broker.",
  "objects.write-off-refused": "The metadata log did not accept the note that an object will never be committed.",
  "upload.waiting": "Segment objects cannot be written or committed now. The upload is retried.",
  "upload.resumed": "Segment objects are written and committed again.",
  "upload.failed": "Uploads have stopped permanently. The line gives the reason.",
  "upload.range-gone": "Records were uploaded for a partition that was deleted or moved in the meantime. The rest of the object is used.",
  "wal.bucket-failing":
    "Objects of the WAL cannot be written to their bucket. The writes are retried. Logged once a minute, and as an error if an operator must act.",
  "wal.bucket-recovered": "Objects of the WAL are written to their bucket again.",
  "wal.swept":
    "Objects of retired WALs, or of sides that a mirror has left, were deleted. Fence objects stay. Or rescued records of deleted topics were deleted.",
  "wal.removed": "Retired WALs have left the metadata after their second sweep, with the registrations of their ended brokers.",
  "wal.recovering": "The WAL is being scanned.",
  "wal.recovered": "The WAL is open. The line says where the scan began and ended, and what it found.",
  "wal.damaged": "Acknowledged records in the WAL cannot be read. The line names the affected partitions.",
  "wal.header-copy-damaged": "One of the two copies of the WAL header was damaged and is rewritten.",
  "wal.copy-damaged": "A batch on the WAL device is damaged. Readers receive the copy in the object store.",
  "wal.deleted":
    "The WAL's file was deleted or replaced. The broker uploads its records and exits with code 1, so that it is started with a new file.",
  "wal.missing": "Partitions are offline, because the WAL with their newest records is not attached.",
  "wal.full": "The WAL is full. Produce requests wait until uploads have freed space.",
  "wal.resumed": "The WAL has space again.",
  "wal.side-changed": "A mirror has another remote side. The line names both sides and the reason.",
  "wal.side-lost":
    "The bucket has lost the remote side of this broker's WAL. The broker begins a new side, or repairs this one after its next upload.",
  "wal.side-declined": "A change of a mirror's remote side has not succeeded. The former side stays, and another change follows if needed.",
  "wal.mirror-degraded":
    "For 2 s, a mirror has had no working remote side of the kind that `wal` names. It uses the cluster's bucket if it can. The line says why.",
  "wal.mirror-restored": "A degraded mirror has a remote side of the configured kind again.",
  "wal.volume-limited":
    "The WAL's volume limits the broker: it holds writes back, or a known limit is used up. The line has the IOPS and throughput at that time.",
  "wal.volume-sufficient": "The WAL's volume has not limited the broker for 30 s.",
  "wal.write-failed": "A write to the WAL failed. It is retried at the same position.",
  "wal.write-recovered": "Writes to the WAL succeed again.",
  "wal.copy-begun": "This broker has given a region of its device to the copy of another broker's WAL.",
  "wal.copy-closed":
    "A copy on this broker takes no more writes. The line says why. It stays until the metadata log cannot need it any more.",
  "wal.copy-freed": "A copy on this broker is not needed any more, and its region is free.",
  "wal.copy-found": "The start has found a copy of another broker's WAL on the device. It is kept for a takeover.",
  "wal.copy-uploaded": "A closed copy that is still needed is in the object store. Any broker can take its WAL over now.",
  "wal.copy-upload-failed":
    "A closed copy could not be uploaded, or could not be compared with the takeover of its WAL. It is kept, and tried again.",
  "wal.side-incomplete":
    "One side of a mirror is damaged, torn or old. The takeover reads the missing commits from the other side. Check that volume.",
  "wal.records-rescued":
    "A device or a bucket has returned with records that the takeover of their WAL lacked. They are not in their partitions, and were saved below `rescued/`.",
  "wal.copy-missing":
    "The metadata log lists a copy on this broker that its device does not have. Until its owner has another side, that WAL is only on the owner's device.",
  "wal.copy-refused": "Another broker does not take a copy of this broker's WAL. The line gives the reason and the remedy.",
  "wal.copy-write-failed": "The device has failed a write for another broker's copy. That broker changes to another side.",
  "wal.device-hung": "The WAL device has not finished an operation for 5 s, and has not returned an error either.",
  "wal.device-responding": "The WAL device finishes operations again. The line says how long it hung.",
  "wal.replaced":
    "The broker was started with another WAL after a clean stop. Its partitions continue with the new one, and the old one can be deleted.",
  "wal.unreadable": "The WAL device cannot be read for an upload. The read is retried.",
  "wal.readable": "The WAL device can be read again.",
  "wal.header-unreadable": "The WAL device cannot be read, not even its header. If this lasts 30 s, the broker exits with code 70.",
  "wal.header-readable": "The WAL device, which could not be read at all, can be read again.",
  "wal.failed":
    "The WAL has failed: writes or all reads failed for 30 s, or the device holds another WAL. The broker acknowledges nothing more and exits with code 70.",
  "partition.opened": "A partition log was opened (debug).",
  "partition.handed-over":
    "Partitions were handed over to other brokers. The line says how many moved, how many stay, and how long producers had to wait.",
  "partition.move-waits":
    "Partitions cannot be moved to another broker now. The line gives the reason. They are served here, and the move is retried.",
  "partition.reassign-failed": "Replica lists could not be stored, because the metadata log could not be written in time.",
  "partition.move-dropped": "A partition is not moved, because the broker that was to own it leaves the cluster, or has left it.",
  "partition.pin-failed": "Partitions that an operator has moved to their present owner could not be pinned. The balancer may move them.",
  "balance.move": "The balancer has moved partitions away from this broker. The line gives the reason, and names the first ones.",
  "balance.move-dropped": "A move of the balancer did not happen. Its plan was too old, or a pin, a mark or a requested move came between.",
  "balance.waits":
    "Brokers are uneven, and the planner moves nothing. The line names the rule. It is repeated after 10 minutes at the earliest.",
  "balance.zone-empty":
    "The `weir.zone` of a topic names a zone in which no broker can own partitions, so they are in other zones. Correct the name, or start a broker there. It is repeated after 10 minutes.",
  "zone.relay-off": "`zone.relay` is set, and has no effect on this broker. The line names the cause.",
  "balance.slow-broker": "The planner has marked a broker whose WAL is much slower than those of the others. That broker sheds load.",
  "work.stalled":
    "For 15 s, one kind of work on the object store has failed or hung: the WAL, uploads, the metadata log or reads. The cause may hit all brokers.",
  "work.resumed": "The work that was stalled goes on, or is not needed any more.",
  "broker.cannot-write":
    "Writes of this broker to the object store fail, and those of another broker succeed. It gets the mark `unwritable`.",
  "broker.cannot-read": "This broker fails to read a segment object that another broker reads. It gets the mark `unreadable`.",
  "broker.yields": "This broker cannot store its records, and another one can. It lets itself be taken over.",
  "broker.misses-clients":
    "No client has reached this broker. It has returned busy partitions, and wants no others for now. Their clients may only have stopped.",
  "broker.clients-quiet": "No client has shown that it waited for this broker. It receives partitions again.",
  "broker.clients-returned":
    "The clients that this broker has missed go on. Another broker was in trouble meanwhile, so this one is not blamed.",
  "broker.unreachable":
    "Clients cannot reach this broker: producers held records until it returned their partitions, or it advertises the address of another broker.",
  "broker.marked": "This broker has got a mark that keeps partitions away from it. The line says which one, and what it means.",
  "broker.unmarked": "A mark of this broker has ended.",
  "broker.saturated":
    "This broker cannot keep up. The line names the resource: network, volume, event-loop or wal-room. For an hour its capacity is the work that it could do, so it sheds load and autoscalers add brokers.",
  "balance.wanted": "A broker has joined the cluster, or has come back. It takes its share of the partitions from the others.",
  "balance.taken": "The broker has its share of the partitions. The line says how many it has asked for.",
  "share.wanted": "The older name of `balance.wanted`. The broker writes both lines.",
  "share.taken": "The older name of `balance.taken`. The broker writes both lines.",
  "partition.closed": "A partition log was closed. The line gives the reason.",
  "partition.opening-recovered":
    "Opening the partitions found in the WAL takes longer than two seconds. The line says how many are open and how many fail.",
  "records.delete-failed":
    "DeleteRecords failed, because the metadata log could not be written in time. The client receives a retriable error.",
  "pages.written": "Old ranges were moved from memory into pages in the bucket. Long work logs its progress every 30 seconds.",
  "pages.paged-in": "Old ranges returned from their pages to memory, because retention or merging needs them next.",
  "pages.refused": "A page was written in vain, because its ranges changed meanwhile. It is deleted.",
  "pages.failed": "Old ranges could not be moved into or out of a page. The line gives the reason. It is tried again.",
  "pages.unreadable":
    "A page is missing or damaged, so the offsets that the line names cannot be read. `weir audit` says how to repair it.",
  "merge.done": "Small segment objects were merged into larger ones. The line says how many.",
  "merge.tiered": "Ranges that were merged before were merged again, so that their partitions have fewer.",
  "merge.reclaimed": "Segment objects that are mostly dead or hold deleted records were rewritten. The line says how many.",
  "merge.compressed": "Blocks that uploads had left uncompressed for lack of processor time were compressed.",
  "merge.separated": "Large ranges, and small ones between them, were copied from shared segment objects into objects of their own.",
  "merge.failed": "Segment objects could not be merged. The line gives the reason. It is tried again.",
  "merge.damaged":
    "A part of a segment object is damaged or missing. Merging leaves it where it is. Restore the object from the bucket's versions or a backup.",
  "merge.format-old":
    "Segment objects are not merged and compacted topics keep all records, because this cluster was created by an earlier release. The line names the command that allows it.",
  "compaction.done": "A compacted partition was worked on: of the records with the same key, the newest stays. The line has the sizes.",
  "compaction.failed": "A partition could not be compacted. The line gives the reason. It is tried again, less often if it keeps failing.",
  "compaction.keyless-removed":
    "Log compaction removed records without a key, which were written before the topic was compacted. With `weir.format` 5 or later, `weir topic restore-uncleaned` brings them back.",
  "retention.applied":
    "Old records of a topic were deleted, because they exceeded `retention.ms` or `retention.bytes`. The line names the topic, the number of partitions and the newest deleted timestamp.",
  "retention.odd-timestamps":
    "The timestamps of a topic's records mislead retention. They are too old, so that new records are deleted, or in the future, so that `retention.ms` never deletes them.",
  "retention.failed": "Old records could not be deleted, because the metadata log could not be written. The next retention check retries.",
  "table.holding":
    "Retention or log compaction has been waiting for ten minutes, because the topic's table lacks the records. `weir table describe` says why. The wait ends after `table.hold.ms`.",
  "table.hold-lapsed":
    "Retention or log compaction has waited for `table.hold.ms`, and now removes records that the topic's table lacks. The table gets a gap, and an upsert table may stop.",
  "partition.open-failed": "A partition log could not be opened. The next request retries.",
  "share.read-failed":
    "Records could not be read for a share group. Its members received a retriable error, and no delivery count was used.",
  "fetch.read-failed": "Records could not be read for a Fetch request. The client received a retriable error.",
  "list-offsets.read-failed": "Records could not be read for a ListOffsets request. The client received a retriable error.",
  "producer.id-unavailable": "No producer id could be allocated. The client received a retriable error.",
  "topic.auto-create-failed": "A topic could not be created automatically.",
  "topic.create-failed": "A topic could not be created.",
  "topic.fork-failed":
    "A topic could not be forked, because the log of its source could not be read or uploaded. The client receives an error.",
  "topic.delete-failed": "A topic could not be deleted.",
  "topic.last-upload-failed":
    "The newest records of a topic were not uploaded in time before its deletion. It is deleted, and an undeletion may lack them.",
  "topic.undelete-expired": "Deleted topics were removed after `deleted.topic.retention.ms`, and can no longer be undeleted.",
  "topic.undelete-limit":
    "Too many deleted topics or partitions were kept. The smallest were removed early, and can no longer be undeleted.",
  "retention.shortened": "A shorter retention begins to delete records of a topic. `weir topic undelete` with `--as` returns them.",
  "topic.grow-failed": "Partitions could not be added to a topic.",
} as const satisfies Readonly<Record<string, string>>;

/** What code may log. The logger adds the older names itself. */
export type EventName = Exclude<keyof typeof EVENTS, OlderEventName>;

/** Who was refused what, and who has changed what: those that `audit.log` takes out of the ordinary log. */
export const AUDIT_EVENTS: ReadonlySet<string> = new Set<EventName>([
  "acl.refused",
  "acl.would-refuse",
  "admin.action",
  "console.login",
  "console.logout",
  "console.sso-failed",
  "registry.changed",
]);
