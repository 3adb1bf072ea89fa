/** The words for the kinds of client state. A broker's rejections and the findings of `weir cluster` share them. */

const NOUNS: Readonly<Record<string, string>> = {
  producers: "producer entries",
  members: "group members",
  offsets: "committed offsets",
  share_state: "partitions of share groups",
  fetch_partitions: "partitions in fetch sessions",
  total: "items of client state",
};

/** Returns a plural noun. `kind` is a label of `weir_application_state_*`, and may come from a newer broker. */
export const getStateNoun = (kind: string): string => NOUNS[kind] ?? kind.replaceAll("_", " ");
