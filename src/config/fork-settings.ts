/** Settings of a new topic that make it a fork (a copy-on-write clone) of another one. The topic does not store them. */

/** The topic whose log the new one begins with. */
export const FORK_SOURCE = "weir.fork.source";

/**
 * The fork point of each partition, in order, such as "120,98+". It is an offset. With "+" it is after all committed records, once those
 * reach the offset. The response names the offsets that were used.
 */
export const FORK_AT = "weir.fork.at";

/** "true": the fork also has the records that log compaction has removed from the source, as far as they are kept. */
export const FORK_UNCLEANED = "weir.fork.uncleaned";

/** In the response to such a request: for each partition, the offset from which no record is missing. */
export const FORK_COMPLETE_FROM = "weir.fork.complete.from";

/**
 * In the response, with the value "false": the fork has not inherited the settings of its source, because the client may not describe them.
 */
export const FORK_INHERITED = "weir.fork.inherited";

/** In the response: the source's `weir.table`, if that was on and the new topic has no table. */
export const FORK_LEFT_TABLE = "weir.fork.left.table";

/** The deleted topic that the new one is made of, or a topic whose retention was shortened. */
export const UNDELETE_SOURCE = "weir.undelete.source";

/** The topic id, which chooses among several deleted topics of that name. The default is the newest. */
export const UNDELETE_ID = "weir.undelete.id";

/**
 * In the response, with the value "true": `retention.ms` of the new topic is about to delete records, so the deleted topic is still kept.
 */
export const UNDELETE_PAST_RETENTION = "weir.undelete.past.retention";
