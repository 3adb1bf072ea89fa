/** The plural noun for each kind of client state. They are used in a broker's error messages and in the findings of `weir cluster`. */

const NOUNS: Readonly<Record<string, string>> = {
  producers: "producer entries",
  members: "group members",
  offsets: "committed offsets",
  share_state: "partitions of share groups",
  fetch_partitions: "partitions in fetch sessions",
  total: "items of client state",
};

/**
 * Returns the plural noun for a kind of client state. `kind` is a label value of the metrics `weir_application_state_*`. It may come from a
 * newer broker, and so be unknown here.
 */
export const getStateNoun = (kind: string): string => NOUNS[kind] ?? kind.replaceAll("_", " ");
