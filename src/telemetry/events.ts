/**
 * Every log event with its meaning. The names are fixed, because scripts wait for them. A test compares the list with the events that are
 * logged.
 */

export const EVENTS = {
  "broker.started":
    "The broker is serving clients. The line has the version, cluster id, node id, listeners, WAL, object store and the results of its probes.",
  "console.started": "The console's address and whether it needs a login, or why it is off.",
  "console.port-changed":
    "Port 8080 is in use. A broker without settings, or with `--memory`, has taken another port for the console, the schema registry and the metrics.",
  "broker.draining":
    "The broker is shutting down after SIGTERM, SIGINT or a cloud termination notice. It uploads the rest of its WAL, moves its partitions to other brokers if there are any, and finishes open requests.",
  "broker.stopped": "The process is about to exit, or to idle after a cloud termination notice. The line says how long the drain took.",
  "broker.leaving":
    "The cloud will terminate this machine. The broker receives no new partitions, and serves its own until they have moved.",
  "broker.leave-waits":
    "A leaving broker keeps its partitions for now. `cause` is `no-receiver`, `overload` (it waits for a new broker), `unproven` (clients cannot reach the other brokers yet) or `failure`.",
  "broker.stays":
    "The cloud withdrew its termination notice before the drain began. The broker is ready again, and can receive partitions.",
  "broker.held":
    "The process idles without Kafka listeners because of a cloud termination notice. It starts the broker when the notice has been gone for 60 s.",
  "loop.paused":
    "The event loop was busy for 100 ms or more, and all requests have waited. `work` took `workMs` of it. `logger.level=debug` shows each pause from 5 ms on. If `cpuMs` is far below `pauseMs`, the machine did not let the broker run.",
  "decoder.limit-exceeded":
    "A schema or a record was rejected, because it needs more than `schema.decoder.timeout.ms` or `schema.decoder.memory.bytes`. The decoder process is replaced.",
  "decoder.unconfined":
    "The kernel or the container did not allow the decoder process to be sandboxed. Schemas are still parsed. Allow the system call `seccomp`.",
  "decoder.failed": "The decoder process could not be started, has ended, or has not responded correctly. The next job starts a new one.",
  "decoder.bug": "A schema or a record was rejected because of a bug in Weir. Report the line, which has the stack.",
  "table.created": "The table of a topic was created. The line has its name, its mode and its folder.",
  "table.evolved": "A record needed new or wider columns, and they were added to its table.",
  "table.waiting":
    "A table does not advance, because a broker, the registry, the catalog or the store is unavailable. It resumes automatically.",
  "table.stopped": "A table does not advance until an operator acts. The line has the cause and the remedy. It is retried each minute.",
  "table.resumed": "The cause of an earlier `table.waiting` or `table.stopped` is gone.",
  "table.gap":
    "A topic has deleted or compacted offsets before its table had them. The table continues with what is left, and records the gap.",
  "table.catching-up": "A table converts a long backlog. The line has the remaining offsets, and is repeated once a minute at most.",
  "table.result-dropped":
    "The result of a job was discarded, because its table changed meanwhile, usually along with the committing broker. `cause` is `offsets`, `files`, `floor` or `keys`. Missing records are converted again.",
  "table.upkeep-failed":
    "The compaction of a table's files or its hourly cleanup has failed, and is retried later. New records still reach the table.",
  "table.files-kept":
    "A table has the property `gc.enabled=false`, as in Nessie, so Weir deletes none of its files. The line has the remedy.",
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
    "A worker process for tables has exceeded a limit, has ended, or has not responded correctly. A new one repeats its work. Report a line that has a stack.",
  "table.worker-unconfined":
    "The kernel or the container did not allow the table workers to be sandboxed. They still work. Allow the system call `seccomp`.",
  "parcels.failing":
    "A parcel (an object that relays records between zones) could not be stored in time. Records cross zones directly until the object store responds again.",
  "parcels.working": "Records are relayed between zones through the bucket again.",
  "parcels.zone-bucket-failing":
    "This broker's zone bucket is failing or slow. Records are relayed through the cluster's bucket, which takes longer.",
  "parcels.zone-bucket-working": "Records are relayed through this broker's zone bucket again.",
  "parcels.zone-bucket-unused": "`zone.buckets` is set, but records are relayed through the cluster's bucket. The message says why.",
  "parcels.unreadable": "Another broker's parcel (relay object) is missing, damaged or late. That broker sends the records directly.",
  "relay.read-failed":
    "This relay could not read the segment objects that the leader named. The leader sends those records over the network.",
  "relay.way-changed":
    "This broker now sends relayed records in parcels, or over the network, because that is cheaper at its load. The line has both prices.",
  "relay.no-port":
    "`zone.relay.ports` has no free port, so this broker is no relay for these brokers. Clients get another relay, or their own addresses.",
  "relay.unreached":
    "This relay has not reached a broker of another zone for 5 s. Its clients get another relay, or that broker's own address.",
  "relay.reaches": "This relay reaches that broker again, and may stand for it.",
  "cloud.watching":
    "The broker has detected this cloud, or `cloud` names it. It polls the metadata service for termination notices once a second.",
  "cloud.notice": "The cloud has announced an interruption of this machine. The line has its kind and the remaining time.",
  "cloud.notice-gone": "The cloud has withdrawn or changed an interruption notice, or the notice has expired.",
  "cloud.unreadable":
    "The cloud's metadata service gives no valid response. The broker serves, but the machine may be terminated without a drain.",
  "cloud.readable": "The metadata service responds again.",
  "broker.waiting": "The WAL is locked, perhaps because another broker is recovering it. Startup continues when it is free.",
  "broker.woken":
    "The process was stopped, suspended or too busy to respond. Requests wait until the broker has caught up with the metadata log.",
  "broker.ended": "Another broker has left the cluster, or it was dead and its partitions were handed over.",
  "broker.keeps-copies":
    "A stopping broker could not upload the WAL replicas that it stores for other brokers, and exits with code 1. Or a starting broker has left them on its old device. Keep that device.",
  "broker.keeps-partitions":
    "A stopping broker could not move its partitions. They wait for its next start, or until another broker recovers them.",
  "broker.wal-needed":
    "A broker could not record its stop in the object store. Partitions may still wait for its WAL. Start it with the same WAL, and stop it again before you replace the WAL.",
  "broker.unregistered": "A broker that had left the cluster was removed from its metadata, because a client asked for it.",
  "broker.unregister-failed":
    "A broker could not be removed, because the metadata log could not be written in time. The client receives a retriable error.",
  "supervisor.started": "`weir start` runs several brokers (`brokers`). The field `broker` of their lines has the node id.",
  "supervisor.restarts": "One of several brokers has exited unexpectedly. It is restarted after the delay that the line names.",
  "supervisor.watchdog":
    "The event loop of one of several brokers has not turned for the `WatchdogSec=` of the systemd unit. Its process is killed and restarted.",
  "supervisor.gives-up":
    "One of several brokers is not restarted, because its node id belongs to another machine. The other brokers keep running.",
  "supervisor.undrained": "Some of several brokers have not drained at the stop, so the exit code is 1. Keep their WALs.",
  "supervisor.stopped": "All of several brokers have ended. The process is about to exit.",
  "suspicion.opened":
    "Another broker is suspected of failure, because it is silent or cannot use the object store. It must respond through the metadata log.",
  "suspicion.closed": "A broker that this one had suspected has responded. It keeps its partitions.",
  "suspicion.answered": "This broker was suspected of failure, and has responded. It was busy, or the network between brokers is faulty.",
  "suspicion.accepted": "This broker is cut off from most brokers. It stays silent while suspected of failure, so that they take it over.",
  "partitions.offline":
    "Partitions have no leader, because their broker is down. The line says why, as far as this broker knows, and how it ends. It repeats for a new cause, and every 5 minutes.",
  "takeover.adopted": "The partitions of a broker that had stopped with an empty WAL were given to the live brokers.",
  "takeover.overtaken":
    "A takeover has changed nothing, because the broker has responded or moved its WAL replica, or another takeover came first.",
  "takeover.started":
    "Failover has begun, because another broker has exited or has not responded in time. Its WAL is recovered, and its partitions move to live brokers.",
  "takeover.waiting": "A command or a starting broker waits 10 s for a response from a broker that may still be running.",
  "takeover.side-unreachable": "One replica of a failed broker's WAL cannot be read. The takeover uses the other one, if it is available.",
  "takeover.awaits-side": "A takeover has only one replica of a mirrored WAL. It waits for the other one, which may have more records.",
  "takeover.end-assumed":
    "A takeover continues with only one replica of a mirrored WAL. If the other one returns with more records, they are rescued.",
  "takeover.done": "The partitions of a dead broker were handed over. The line says how many, and how long it took.",
  "takeover.failed": "The partitions of a dead broker could not be handed over. `reason` says why. It is retried.",
  "takeover.standby-failing":
    "The standby process has ended or failed to start three times. A takeover by this broker may be slower or fail.",
  "takeover.standby-recovered": "The standby process has run for 10 s, or is no longer needed.",
  "takeover.refused":
    "A broker has ended or is stopped, and its WAL is a file on a network file system. Its partitions wait until it is started again.",
  "takeover.interrupted":
    "A takeover has released the WAL, because the object store is unavailable or the broker has registered again. It restarts automatically.",
  "recovery.waiting": "A takeover or a recovery command waits for the object store.",
  "recovery.unassigned":
    "`weir wal abandon` has reached no broker that takes the partitions. Start a broker, or repeat the command where the brokers' `peer.listener` can be reached.",
  "recovery.resumed": "The object store responds again, and the takeover or recovery command continues.",
  "peer.silent": "Another broker does not respond, but its process is alive. Nothing is moved.",
  "peer.killed":
    "Another broker's process was stopped (SIGSTOP) and did not respond. It was killed, so that others can serve its partitions.",
  "broker.fenced":
    "This broker was taken over, another process has registered with its node id, or its WAL has failed. It closes all connections and exits with code 70. The message says whether action is needed.",
  "broker.lease-lost":
    "For 10 s, this broker has reached neither the metadata log nor its WAL replica. It may have been taken over, so clients get retriable errors and `/readyz` fails.",
  "broker.lease-renewed": "The broker has reached the metadata log or its WAL replica again, was not taken over, and serves its clients.",
  "broker.unconfirmed":
    "A response from memory, such as an offset, was replaced by a retriable error. The broker could not confirm within 3 s that it was not taken over.",
  "broker.crashed": "A bug: an assertion failed or an unexpected error was thrown. The process exits.",
  "config.warning": "A setting or variable has no effect, or is less safe than it may look. The line names it.",
  "config.altered": "Settings of a topic, a broker or a group were changed at run time.",
  "config.alter-failed": "Settings could not be changed, because the metadata log could not be written in time.",
  "acl.refused":
    "ACLs denied an operation to a client. One line an hour for each principal, address, request, operation and resource, with a count. Belongs to the audit log (`audit.log`).",
  "acl.would-refuse":
    "ACLs would have denied an operation, but `authorizer.log.only` is set. Logged once for each principal, operation and resource. Belongs to the audit log.",
  "admin.action":
    "A client has changed topics, groups, settings, users, ACLs or the cluster, or tried to. The line says who, from where, what and with which result. Logged where there is an authorizer, or with `audit.log`, to which it belongs.",
  "audit.log-failed": "The file of `audit.log` cannot be written. Its lines are in the ordinary log until it can.",
  "acl.invalid-host": "A stored ACL applies to no client, because its host is neither an IP address nor a valid network.",
  "acl.created": "A client created ACLs.",
  "acl.deleted": "A client deleted ACLs.",
  "acl.change-failed": "ACLs could not be changed, because the metadata log could not be written in time.",
  "authorizer.differs":
    "Brokers differ in whether or how they check ACLs. This is expected during a rolling restart that changes the authorizer. Otherwise give all brokers the same settings.",
  "authorizer.agrees": "All live brokers check ACLs in the same way again.",
  "link.rights-copied": "A link has set or removed ACLs and quotas to match its source.",
  "quota.altered": "Client quotas were changed. The line names their users, clients or addresses.",
  "quota.alter-failed": "Client quotas could not be changed, because the metadata log could not be written in time.",
  "feature.updated": "A client raised or lowered the finalized level of a feature.",
  "feature.format-effect": "The cluster was migrated, and stored ACLs or settings have another effect now. The line names the first 100.",
  "feature.update-failed": "Feature levels could not be changed, because the metadata log could not be written in time.",
  "server.accept-paused":
    "The limit of file descriptors or connections (`max.connections`) is reached. New connections wait in the listen backlog.",
  "server.accept-resumed": "New connections are accepted again.",
  "server.memory-full": "Connections have waited for request memory (`request.memory.bytes`) for 5 s.",
  "server.memory-sufficient": "No connection has waited for request memory for 5 s.",
  "server.excess-closed": "`max.connections` was lowered below the number of open connections. Those idle for longest were closed.",
  "connection.refused": "A new connection was closed, because its address already has `max.connections.per.ip` connections.",
  "connection.throttled":
    "A new connection was closed, because its address exceeds its quota `connection_creation_rate`. One line a minute for each address, with a count.",
  "connection.closed-by-broker":
    "The broker closed a connection because of what the client sent or did not send. The line names reason, client, API and version. For clients that have sent no client id, one line a minute for each address and reason, with a count.",
  "connection.tls-refused":
    "The TLS handshake with a client has failed. The line says why: no TLS at all, the PROXY protocol, an invalid certificate, an old TLS version. One line a minute for each address and reason.",
  "certificate.renewed": "The files of a TLS listener have changed. New connections see the new certificate, and open ones are unaffected.",
  "certificate.renewal-failed": "The files of a TLS listener have changed and cannot be used. The old certificate stays in use.",
  "certificate.expires":
    "The certificate of a TLS listener has expired, or has less than 14 days and less than a quarter of its lifetime left.",
  "connection.bans-unfiltered":
    "The connections of a banned address are accepted and closed, which costs some CPU. Only a firewall can spare that. Logged once, with the first `connection.ignored`.",
  "connection.ignored":
    "An address has failed 200 logins or TLS handshakes within a second, while the event loop was 90 % busy. For a second, its new connections to listeners with TLS or SASL are closed.",
  "login.failed":
    "A client could not authenticate, or sent something else first. One line a minute for each address and reason, with a count. `user` is named only if it exists, or if the issuer of its token or ticket has signed it. For Kerberos, `remedy` says what to do, and `detail` has the library's message.",
  "login.groups-unknown":
    "Some groups of a token or of single sign-on are unknown, so the DENY ACLs of all groups apply to the user. One line an hour for each user and reason. `remedy` says what to do.",
  "console.login":
    "A user has logged in to the console or the Iceberg catalog, with a password or by single sign-on. The line says who and from where. Belongs to the audit log.",
  "console.logout": "A user has logged out of the console. Belongs to the audit log.",
  "console.sso-failed":
    "A login or logout by single sign-on has failed: the provider is unavailable, its response is not valid, or the account is rejected. One line a minute for each address, account and reason. Belongs to the audit log.",
  "oauth.keys-failed":
    "The signing keys for OAUTHBEARER cannot be read. The broker retries, and keeps the keys that it has. Without any keys, it fails `/readyz?strict`, and clients with tokens must retry.",
  "oauth.keys-loaded": "The keys for OAUTHBEARER were read, after attempts that had failed.",
  "login.ended":
    "Users were deleted, delegation tokens have expired or were removed, or a tenant was closed or created. Their connections were closed.",
  "tenant.changed": "A client has created, changed, closed or reopened a tenant. The line has its administrators and limits.",
  "tenant.settings-kept":
    "A deleted tenant's compatibility levels, modes and aliases stay in the schema registry, which is read-only or unavailable. Reset them before the name is used again.",
  "tenant.change-failed": "A tenant could not be changed, because the metadata log could not be written in time.",
  "token.created": "A client created a delegation token. The line names its id and its owner.",
  "token.renewed": "A client renewed a delegation token, or changed when it expires.",
  "token.removed": "A client removed a delegation token.",
  "token.expired": "Expired delegation tokens were removed.",
  "token.change-failed": "Delegation tokens could not be changed, because the metadata log could not be written in time.",
  "token.key-differs":
    "`delegation.token.secret.key` differs between this broker and those in the line, so they reject each other's tokens. This is expected during a key change, until the last broker has restarted.",
  "token.key-changed": "`delegation.token.secret.key` has changed since the last start. Clients cannot authenticate with older tokens.",
  "token.key-unknown":
    "`delegation.token.secret.key` could not be compared with that of the other brokers, because the metadata log could not be written in time.",
  "user.created": "`--add-scram` or `KAFKA_CLIENT_USERS` has created a user.",
  "user.exists": "The user of `--add-scram` or `KAFKA_CLIENT_USERS` exists already, and was not changed.",
  "user.password-changed": "A password-file has changed, and its user has the new password (`scram.password.files.follow`).",
  "user.stays-deleted": "The user of `--add-scram` or `KAFKA_CLIENT_USERS` has been deleted, and is not created again.",
  "user.password-differs": "The user of `--add-scram` or `KAFKA_CLIENT_USERS` has another password in the cluster, which stays valid.",
  "user.password-file-failed": "A password-file cannot be read, or its change cannot be stored. The broker tries again every 10 s.",
  "user.altered": "A client has set or deleted a credential of a user.",
  "user.alter-failed":
    "A credential could not be changed, because the metadata log could not be written in time. The client receives a retriable error.",
  "request.error":
    "A sample of the errors that clients received, with the reason. It has one line a minute for each client, API, error and resource.",
  "request.failed": "A request failed with an unexpected error. Its connection was closed.",
  "group.loaded": "The groups of a partition of `__consumer_offsets` are loaded and served.",
  "group.unloaded": "The groups of a partition are no longer served here. After a planned move this is no warning.",
  "group.move-not-told":
    "The new coordinator of a partition did not receive its members' session state. Absent members stay for a whole session timeout.",
  "group.load-waits": "Groups cannot be loaded yet, because their records cannot be read now. Loading is retried.",
  "group.load-failed":
    "A partition of `__consumer_offsets` contains a batch that cannot be decoded. Its groups are not served. Loading is retried.",
  "group.record-unreadable":
    "A record of `__consumer_offsets` is damaged or forged, and is skipped. Its group or offset keeps its previous state. The next compaction of the log removes the record.",
  "group.open-failed": "A partition of `__consumer_offsets` cannot be opened. Its groups are unavailable until it can.",
  "group.topic-not-created": "`__consumer_offsets` could not be created. The next request for a group retries.",
  "group.record-ignored": "A record of `__consumer_offsets` has a type that this version does not know. It is ignored.",
  "group.joined": "All members of a group have joined. The group waits for the leader's assignment.",
  "group.rebalancing": "A group rebalances. Its members are asked to rejoin.",
  "group.rebalanced": "A rebalance is complete. All members of the new generation have their assignments.",
  "group.member-expired": "A member was removed from its group, because it did not send a heartbeat, join or sync in time.",
  "group.member-joined": "A member has joined its group, or asked for a rebalance, and has given a `reason`.",
  "group.member-left": "A member has left its group. The line has its `reason`, if the client sends one.",
  "group.poll-timeout":
    "A member dropped out of its group about `max.poll.interval.ms` after its last progress, and has joined again. It usually needs too long between two polls.",
  "group.offsets-expired":
    "Committed offsets were deleted after `offsets.retention.minutes`. If the group comes back, its consumers begin where `auto.offset.reset` says.",
  "group.deleted": "A group was deleted by a client, or because it was empty and had no offsets left.",
  "group.converted": "A group was converted online from the classic to the consumer protocol, or back. Its members keep their partitions.",
  "group.zone-rebalance":
    "A group is reassigned, because its members or its partitions' leaders have changed zones. `local` of the `assigned` partitions are in their member's zone now, and `possible` will be.",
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
    "A record of `__share_group_state` is damaged, forged or of an unknown type, and is skipped. Records may be delivered again. The next compaction of the log removes it.",
  "registry.changed":
    "A client has registered, imported or deleted a schema, or changed a setting of the schema registry. The line says who, from where and what. Belongs to the audit log.",
  "registry.listening": "The address of `schema.registry.listener`, and whether it is open or needs a login.",
  "registry.loaded":
    "This broker has read `_schemas`, and serves the schema registry. `writable=false`: another registry writes that topic.",
  "registry.unloaded": "The schema registry is no longer served here. The line names the reason.",
  "schema.batch-refused":
    "A topic with schema validation has rejected a batch. The message names the id and the subject, or the field. With `reason=unavailable` the registry or the checker process did not respond, and the producer retries.",
  "schema.value-invalid":
    "A topic with `weir.schema.check=warn` has stored a value that does not match its schema. The line has the field, and the offset of the batch's first such record.",
  "registry.load-waits": "`_schemas` cannot be opened or read to its end. Requests to the schema registry wait. Loading is retried.",
  "registry.topic-not-created": "`_schemas` could not be created. It is retried while the request waits.",
  "registry.record-unreadable": "A record of `_schemas` is not in the format of a schema registry, and is skipped.",
  "transaction.loaded": "The transactions of a partition of `__transaction_state` are loaded and served.",
  "transaction.unloaded": "The transactions of a partition are no longer served here. After a planned move this is no warning.",
  "transaction.load-waits": "Transactions cannot be loaded yet, because their records cannot be read now. Loading is retried.",
  "transaction.load-failed":
    "A partition of `__transaction_state` contains a batch that cannot be decoded. Its transactions are not served. Loading is retried.",
  "transaction.record-unreadable":
    "A record of `__transaction_state` is damaged or forged, and is skipped. Its transactional id keeps its previous state. The next compaction of the log removes the record.",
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
    "A transaction that a lost WAL may have left open cannot be ended yet, usually because its coordinator is offline. Consumers with `read_committed` wait for it. It is retried.",
  "transaction.ids-expired": "Transactional ids were removed, because they were not used for `transactional.id.expiration.ms`.",
  "transaction.not-stored": "The state of a transaction is too large for one batch of `__transaction_state`. It was not written.",
  "coordinator.rewritten":
    "A partition of an internal topic was compacted to its current state, because it exceeded both 16 MiB and three times that state. No action is needed. Readers at older offsets continue at the new log start, where they find the whole state. An open transaction delays this. `kafka-transactions.sh find-hanging` finds it.",
  "coordinator.rewrite-failed": "A partition of an internal topic could not be compacted. It keeps its length.",
  "link.group-held":
    "The clients of a group wait, because the group cannot move from the source of a link yet. The message has the reason.",
  "link.group-moved": "A group of a link has moved to this cluster in some topics. Their offsets are no longer copied.",
  "link.group-returned": "A group that had moved is active at the link's source again. Its offsets are copied again.",
  "link.created": "A link to another cluster was created.",
  "link.copy-failing": "This broker cannot copy some partitions of a link, and keeps trying. The line is repeated once a minute at most.",
  "link.offsets-skipped": "The source has deleted records before they were copied. The copy continues at the source's log start.",
  "link.topic-stopped": "This broker has stopped the copy of a topic. The line has the reason and the remedy.",
  "link.updated": "The options of a link were changed.",
  "link.resynced": "A topic is a copy again. The line names the fork that keeps its former records.",
  "link.resync-failed": "The resync of a topic was rejected or has not finished. The topic returns to its former state.",
  "link.deleted": "A link was deleted.",
  "link.topic-state": "A topic was linked, or has changed its state. The controller logs it. For a stopped topic the line has the cause.",
  "link.problem": "A link does not advance, for example because its source is down. `weir link status` shows the cause and the remedy.",
  "link.problem-ended": "The cause of an earlier `link.problem` or `link.source-in-use` is gone.",
  "link.source-in-use": "A client uses a topic at the source after its promotion or failover. What it writes there is not copied.",
  "link.forward-failed": "A batch for a linked topic could not be forwarded to the source and copied back. Its producer retries.",
  "log.level-changed":
    "The log level of this broker has changed. This line is written at every level. It names the principal if this broker received the request. Otherwise `admin.action` of another broker does.",
  "log.repeated": "A log line repeated too often and was suppressed. This line has the count, and the level of that line.",
  "controller.elected": "This broker is now the controller, which writes the metadata log.",
  "controller.replaced": "Another broker is now the controller.",
  "metadata.snapshot": "A snapshot of the metadata was written.",
  "metadata.snapshot-failed":
    "A metadata snapshot could not be written. The metadata log continues without it, and the next snapshot is tried later.",
  "metadata.snapshot-unreadable": "A metadata snapshot cannot be read. An older snapshot and the metadata log are used instead.",
  "metadata.waiting": "The metadata log cannot be read or written, because the object store is unavailable. The request is retried.",
  "peer.connected": "This broker is connected to another broker of the cluster.",
  "peer.disconnected": "A connection that another broker had made to this one has ended.",
  "peer.lost": "The connection to another broker was lost, and the broker cannot be reached again at once. It has probably stopped.",
  "peer.unreachable":
    "Another broker of the cluster cannot be reached at its `peer.listener`. The line gives the reason. The connection is retried.",
  "peer.stream-damaged":
    "A compressed stream from a broker in another zone has delivered damaged bytes, and was closed. None of them were used. If it recurs, suspect the memory of one of the two machines.",
  "peer.refused":
    "A connection to `peer.listener` was rejected, because it did not come from a broker of this cluster. A takeover on another machine causes one when it checks whether this broker is alive.",
  "store.unavailable": "The object store does not respond or rejects requests. Requests are retried. Logged once a minute while it lasts.",
  "store.recovered": "The object store responds again. The line says how long it was unavailable.",
  "credentials.renewal-failed":
    "The source of the cloud credentials gives no new ones. The line says when the present ones expire. Logged once a minute while it lasts.",
  "credentials.renewed": "The source of the cloud credentials works again.",
  "store.fault":
    "The bucket has lost `weir.cluster` or the metadata log, or ignores conditional writes. Logged once a minute while it lasts. See [the alert](alerts.md#store-fault).",
  "store.fault-gone": "The bucket has passed that check again, and the broker continues.",
  "cluster.object-restored": "`weir.cluster` was missing. It was created again, because `cluster.id` has named the cluster's real id.",
  "cluster.migrated":
    "The cluster had an old format, and this process has [migrated it](upgrade.md). Releases before 0.7.0 no longer start in it.",
  "clock.doubted":
    "This machine's clock differs from the object store's by more than a minute, or has jumped. See [the alert](alerts.md#clock).",
  "clock.trusted": "The clocks agree again, or the jump is an hour old.",
  "start.waiting": "The start waits for the object store. The line names the step.",
  "start.resumed": "The start continues.",
  "objects.deleted": "Unreferenced segment objects were deleted after their grace period.",
  "objects.orphans-deleted":
    "Objects that a stopped broker had left behind were deleted. They are uncommitted segment objects and parcels (relay objects).",
  "objects.delete-failed":
    "Some unreferenced objects could not be deleted. The deletion is retried. One line for each pass says how many were deleted and how many were not.",
  "objects.bucket-given-up":
    "A cleanup has skipped a bucket that is no longer configured and cannot be listed. If the bucket returns, the named folders are still in it.",
  "objects.page-unreadable":
    "An unreferenced metadata page is missing or damaged, so the objects that it lists are not deleted. See [the alert](alerts.md#page-undeletable).",
  "objects.paging-failed": "A metadata page of replaced objects could not be written. They stay in the metadata until the next attempt.",
  "objects.unsettled":
    "An object of this broker has been neither committed nor abandoned for 15 minutes. Until then, the metadata of its later objects stays in memory. If the object store works, restart the broker.",
  "objects.write-off-refused": "The metadata log rejected the record that abandons an uncommitted object.",
  "upload.waiting": "Segment objects cannot be written or committed now. The upload is retried.",
  "upload.resumed": "Segment objects are written and committed again.",
  "upload.compression-skipped": "Uploads keep leaving records uncompressed, because processors are scarce. Merging compresses them later.",
  "upload.compression-resumed": "Uploads no longer leave records uncompressed.",
  "upload.failed": "Uploads have stopped for a reason that a retry cannot fix. The broker exits, and its next start continues them.",
  "upload.range-gone": "Records were uploaded for a partition that was deleted or moved in the meantime. The rest of the object is used.",
  "wal.bucket-failing":
    "Objects of the WAL cannot be written to their bucket. The writes are retried. Logged once a minute, and as an error if an operator must act.",
  "wal.bucket-recovered": "Objects of the WAL are written to their bucket again.",
  "wal.swept": "Objects of retired WALs, unused WAL replicas, or rescued records of deleted topics were deleted. Fence objects stay.",
  "wal.removed": "Retired WALs and the registrations of their brokers were removed from the metadata after their second cleanup.",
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
  "wal.size-limited":
    "The WAL is smaller than its device allows, because no peer can store a larger replica. A restart uses the full size once a peer has a device as large.",
  "wal.side-slowed":
    "This broker cannot rule out that it was taken over, so it writes to its zone bucket only every 50 ms. A takeover could not overtake it otherwise.",
  "wal.side-resumed": "The doubt of `wal.side-slowed` has ended.",
  "wal.side-changed": "The WAL's remote replica has moved. The line has the old place, the new place and the reason.",
  "wal.side-lost":
    "The bucket has lost this broker's WAL replica. The broker starts a new replica, or repairs this one after its next upload.",
  "wal.side-declined": "The WAL's remote replica could not be moved. It stays where it is, and another attempt follows if needed.",
  "wal.side-stuck": "With `auto:`, the WAL's replica has been unable to move to the cheaper place for 30 minutes. The line says why.",
  "wal.mirror-degraded":
    "For 2 s, a mirrored WAL has had no working remote replica of the kind that `wal` names. It uses the cluster's bucket if it can. The line says why.",
  "wal.mirror-restored": "A mirrored WAL has a remote replica of the configured kind again.",
  "wal.volume-limited":
    "The WAL's volume limits the broker, because it throttles writes or a known limit is reached. The line has the IOPS and throughput at that time.",
  "wal.volume-quick": "The WAL's volume is no longer slow.",
  "wal.volume-slow":
    "For a minute, the WAL's volume has been much slower than those of the other brokers. They move their WAL replicas away.",
  "wal.volume-sufficient": "The WAL's volume has not limited the broker for 30 s.",
  "wal.write-failed": "A write to the WAL failed. It is retried at the same position.",
  "wal.write-recovered": "Writes to the WAL succeed again.",
  "wal.copy-begun": "This broker has begun to store a replica of another broker's WAL in a region of its device.",
  "wal.copy-closed": "A WAL replica on this broker accepts no more writes. The line says why. It is retained while a takeover may need it.",
  "wal.copy-freed": "A WAL replica on this broker is no longer needed, and its region is free.",
  "wal.copy-found": "At startup, the broker found a replica of another broker's WAL on its device. It is retained for a takeover.",
  "wal.copy-uploaded": "A closed WAL replica that is still needed was uploaded to the object store. Any broker can now recover that WAL.",
  "wal.copy-upload-failed":
    "A closed WAL replica could not be uploaded, or could not be compared with what a takeover recovered. It is retained, and the broker retries.",
  "wal.side-incomplete":
    "One replica of a mirrored WAL is damaged, torn or stale. The takeover reads the missing commits from the other one. Check that volume.",
  "wal.records-rescued":
    "A device or a bucket has returned with records that the takeover of their WAL lacked. They are not in their partitions, and were saved below `rescued/`.",
  "wal.copy-missing":
    "The metadata log lists a WAL replica on this broker that its device does not have. That WAL has no replica until its broker starts a new one.",
  "wal.copy-refused": "Another broker declines to store a replica of this broker's WAL. The line gives the reason and the remedy.",
  "wal.copy-write-failed": "A write to another broker's WAL replica has failed on this device. That broker moves its replica elsewhere.",
  "wal.device-hung": "The WAL device has not finished an operation for 5 s, and has not returned an error either.",
  "wal.device-responding": "The WAL device finishes operations again. The line says how long it hung.",
  "wal.replaced":
    "The broker was started with another WAL after a clean stop. Its partitions continue with the new one, and the old one can be deleted.",
  "wal.surplus": "This machine has a WAL for which no broker is started, because `brokers` was lowered. Nothing depends on it.",
  "wal.surplus-needed":
    "A WAL for which no broker is started could not be uploaded, and must be kept. The line has the reason and the remedy.",
  "wal.unreadable": "The WAL device cannot be read for an upload. The read is retried.",
  "wal.readable": "The WAL device can be read again.",
  "wal.header-unreadable": "The WAL device cannot be read, not even its header. If this lasts 30 s, the broker exits with code 70.",
  "wal.header-readable": "The WAL device, which could not be read at all, can be read again.",
  "wal.failed":
    "The WAL has failed: writes or all reads failed for 30 s, or the device holds another WAL. The broker acknowledges nothing more and exits with code 70.",
  "partition.opened": "A partition log was opened.",
  "partition.handed-over":
    "Partitions were moved to other brokers. The line says how many moved, how many stay, and how long producers had to wait.",
  "partition.move-waits":
    "Partitions cannot be moved to another broker now. The line gives the reason. They are served here, and the move is retried.",
  "partition.reassign-failed": "Replica lists could not be stored, because the metadata log could not be written in time.",
  "partition.move-dropped": "A partition is not moved, because its target broker is leaving the cluster or has left it.",
  "partition.pin-failed":
    "Partitions that an operator has assigned to their current leader could not be pinned. The balancer may move them.",
  "balance.move": "The balancer has moved partitions away from this broker. The line gives the reason, and names the first ones.",
  "balance.move-dropped": "A planned move was cancelled, because the plan was stale, or a pin, a cordon or a manual move took precedence.",
  "balance.waits":
    "Load is uneven, but a rule prevents the balancer from moving partitions. The line names the rule. It is repeated at most every 10 minutes.",
  "balance.zone-empty":
    "The `weir.zone` of a topic names a zone in which no broker can lead partitions, so they are in other zones. Correct the name, or start a broker there. It is repeated after 10 minutes.",
  "zone.relay-off":
    "`zone.relay` is `all`, but this broker or one of its listeners is no relay. The `cause` is `alone`, `rack`, `ports`, `format` or `login`.",
  "balance.slow-broker":
    "The balancer has marked a broker as slow, because its WAL is much slower than the others. That broker sheds load.",
  "work.stalled":
    "For 15 s, one kind of object store request has failed or hung. The kinds are the WAL, uploads, the metadata log and reads. The cause may affect all brokers.",
  "work.resumed": "The stalled object store requests succeed again, or are no longer needed.",
  "broker.cannot-write":
    "This broker's writes to the object store fail, while another broker's succeed. It is cordoned with the mark `unwritable`.",
  "broker.cannot-read": "This broker cannot read a segment object that another broker can. It is cordoned with the mark `unreadable`.",
  "broker.yields": "This broker cannot store its records, and another one can. It lets itself be taken over.",
  "broker.awaits-address":
    "Clients cannot be expected to reach this broker yet. Its advertised address does not lead to it, or they may have cached a former one. It has the mark `unproven` until `broker.unmarked`.",
  "broker.misses-clients":
    "No client has reached this broker. It has given back its busy partitions, and accepts no others for now. Their clients may simply have stopped.",
  "broker.clients-quiet": "There is no sign that clients were waiting for this broker. It receives partitions again.",
  "broker.clients-returned":
    "The clients that did not reach this broker are active again. Another broker had a problem meanwhile, so this one does not count as unreachable.",
  "broker.unreachable":
    "Clients cannot reach this broker: producers held records until it returned their partitions, or it advertises the address of another broker.",
  "broker.marked": "This broker is cordoned, which keeps partitions away from it. The line names the mark and explains it.",
  "broker.unmarked": "A cordon (mark) of this broker has ended.",
  "client-state.rejected":
    "The memory for a kind of client state is full, and the application in the line must wait for room. The line appears at most once a minute for each kind and application.",
  "overload.started":
    "The `resource` of this broker, its network or its volume, carries no more. Producers wait in turn, and background work yields. A bucket that only responds late does not count.",
  "overload.ended": "The `resource` has room again, and nothing waits for it. It was full for about `seconds`.",
  "catch-up.started":
    "The network is full, and consumers are behind. Producers get about half of their rate, so that the lag of those consumers shrinks.",
  "catch-up.ended": "The consumers have caught up, or the network has room again. Producers no longer give way.",
  "broker.saturated":
    "This broker cannot keep up. The line names the resource: network, volume, event-loop or wal-room. The load that it managed counts as its capacity, so it sheds load and autoscalers add brokers.",
  "broker.unsaturated": "This broker keeps up again, and its whole capacity counts.",
  "balance.wanted": "A broker has joined the cluster, or has come back. It takes its share of the partitions from the others.",
  "balance.taken": "The broker has its share of the partitions. The line says how many it requested.",
  "partition.closed": "A partition log was closed. The line gives the reason.",
  "partition.opened-in-background":
    "After a start or a move, the broker has opened its partitions before clients asked for them. The message says if it has stopped at its memory limit.",
  "partition.opening-in-background": "The broker is still opening partitions in the background. It is logged every 30 s.",
  "partition.opening-recovered":
    "Opening the partitions found in the WAL takes longer than two seconds. The line says how many are open and how many fail.",
  "records.delete-failed":
    "DeleteRecords failed, because the metadata log could not be written in time. The client receives a retriable error.",
  "pages.written": "The metadata of old records was moved from memory to pages in the bucket. Progress is logged every 30 seconds.",
  "pages.paged-in": "Metadata pages were loaded into memory, because retention or merging needs them next.",
  "pages.refused": "A new metadata page was discarded, because its ranges changed while it was written.",
  "pages.failed": "Old ranges could not be moved into or out of a metadata page. The line gives the reason. It is retried.",
  "pages.unreadable":
    "A metadata page is missing or damaged, so the offsets that the line names cannot be read. `weir audit` says how to repair it.",
  "merge.done": "Small segment objects were merged into larger ones. The line says how many.",
  "merge.tiered": "Already merged objects were merged again, so that their partitions need less metadata.",
  "merge.reclaimed": "Segment objects that are mostly dead or hold deleted records were rewritten. The line says how many.",
  "merge.compressed": "Blocks that uploads had left uncompressed for lack of CPU time were compressed.",
  "merge.separated": "Large ranges, and small ones between them, were copied from shared segment objects into objects of their own.",
  "merge.failed": "Segment objects could not be merged. The line gives the reason. It is retried.",
  "merge.damaged":
    "A part of a segment object is damaged or missing. Merging leaves it where it is. Restore the object from the bucket's versions or a backup.",
  "compaction.done": "A partition was compacted, which keeps the newest record of each key. The line has the sizes.",
  "compaction.failed": "A partition could not be compacted. The line gives the reason. It is retried, less often if it keeps failing.",
  "compaction.keyless-removed":
    "Log compaction removed records without a key, which were written before the topic was compacted. `weir topic restore-uncleaned` brings them back.",
  "retention.applied":
    "Old records of a topic were deleted, because they exceeded `retention.ms` or `retention.bytes`. The line names the topic, the number of partitions and the newest deleted timestamp.",
  "retention.odd-timestamps":
    "A topic's record timestamps defeat retention. They are so old that new records are deleted, or in the future, so that `retention.ms` never deletes them.",
  "retention.paused":
    "A restore of the cluster has paused retention, so the restored topics grow and their offsets do not expire. `weir restore --apply-retention` ends that.",
  "retention.failed": "Old records could not be deleted, because the metadata log could not be written. The next retention check retries.",
  "table.holding":
    "Retention or log compaction has been waiting for ten minutes, because the topic's table lacks the records. `weir table describe` says why. The wait ends after `table.hold.ms`.",
  "table.hold-lapsed":
    "Retention or log compaction has waited for `table.hold.ms`, and now removes records that the topic's table lacks. The table gets a gap, and an upsert table may stop.",
  "partition.open-failed":
    "A partition log could not be opened, or a request has stopped waiting for it because the object store is silent. The opening is retried.",
  "share.read-failed":
    "Records could not be read for a share group. Its members received a retriable error, and no delivery count was used.",
  "fetch.read-failed": "Records could not be read for a Fetch request. The client received a retriable error.",
  "list-offsets.read-failed": "Records could not be read for a ListOffsets request. The client received a retriable error.",
  "producer.id-unavailable": "No producer id could be allocated. The client received a retriable error.",
  "topic.auto-create-failed": "A topic could not be created automatically.",
  "topic.create-failed": "A topic could not be created.",
  "topic.first-created": "The start has created a topic of `create.topics`.",
  "topic.first-differs": "A topic of `create.topics` exists with another number of partitions, and was not changed.",
  "topic.fork-failed":
    "A topic could not be forked, because the log of its source could not be read or uploaded. The client receives an error.",
  "topic.delete-failed": "A topic could not be deleted.",
  "topic.last-upload-failed":
    "The newest records of a topic were not uploaded in time before its deletion. It is deleted, and an undeletion may lack them.",
  "topic.undelete-expired": "Deleted topics were removed after `deleted.topic.retention.ms`, and can no longer be undeleted.",
  "topic.undelete-limit":
    "Too many deleted topics or partitions were kept. The smallest were removed early, and can no longer be undeleted. Or a broker keeps 32 MiB of their groups' offsets, and keeps no further ones.",
  "topic.undelete-memory-limit":
    "A broker with `--memory` has purged its oldest deleted topics to free their memory. They can no longer be undeleted.",
  "retention.shortened": "A shorter retention begins to delete records of a topic. `weir topic undelete` with `--as` returns them.",
  "topic.grow-failed": "Partitions could not be added to a topic.",
} as const satisfies Readonly<Record<string, string>>;

export type EventName = keyof typeof EVENTS;

/**
 * The log events about denied operations and administrative changes. If the setting `audit.log` names a file, they are written there
 * instead of to the ordinary log.
 */
export const AUDIT_EVENTS: ReadonlySet<string> = new Set<EventName>([
  "acl.refused",
  "acl.would-refuse",
  "admin.action",
  "console.login",
  "console.logout",
  "console.sso-failed",
  "registry.changed",
]);
