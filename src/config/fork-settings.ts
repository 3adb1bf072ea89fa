/** Settings of a new topic that make it a fork (a copy-on-write clone) of another one. The topic does not store them. */

/** The name of the topic to clone. The new topic begins with that topic's records. */
export const FORK_SOURCE = "weir.fork.source";

/**
 * The offset of the source topic at which each partition is forked, in partition order, such as "120,98+". "120" means exactly that offset.
 * "98+" means the end of the records that have been uploaded to the object store, once that end has reached 98. The response has the
 * offsets that were used.
 */
export const FORK_AT = "weir.fork.at";

/** If this is "true", the fork also gets the records that log compaction has removed from the source, as far as they are still stored. */
export const FORK_UNCLEANED = "weir.fork.uncleaned";

/**
 * Appears in the CreateTopics response if the fork includes records that log compaction had removed (`FORK_UNCLEANED`). Its value has, for
 * each partition, the offset from which no record is missing.
 */
export const FORK_COMPLETE_FROM = "weir.fork.complete.from";

/**
 * Appears in the CreateTopics response with the value "false" if the fork has not inherited the settings of its source, because the client
 * may not describe them.
 */
export const FORK_INHERITED = "weir.fork.inherited";

/**
 * Appears in the CreateTopics response if the source topic has an Iceberg table and its fork has none. Its value is the source's
 * `weir.table`.
 */
export const FORK_LEFT_TABLE = "weir.fork.left.table";

/** Names the topic whose records the new topic restores: a deleted topic, or one whose retention was shortened. */
export const UNDELETE_SOURCE = "weir.undelete.source";

/** The topic id, which chooses among several deleted topics of that name. The default is the newest. */
export const UNDELETE_ID = "weir.undelete.id";

/** If this is "true", the undeletion replaces a live topic of the same name, even if that topic was not created automatically. */
export const UNDELETE_REPLACE = "weir.undelete.replace";

/** Appears in the CreateTopics response if the undeletion has replaced a topic that has records. Its value is the id of that topic. */
export const UNDELETE_REPLACED = "weir.undelete.replaced";

/**
 * Appears in the CreateTopics response with the value "true" if the new topic's `retention.ms` is about to delete the restored records. The
 * deleted topic is then still kept.
 */
export const UNDELETE_PAST_RETENTION = "weir.undelete.past.retention";
