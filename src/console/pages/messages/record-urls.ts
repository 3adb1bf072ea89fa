/** Builds the URLs of a topic's records, both for the HTTP API and for the console's pages. */
import { apiUrl, type Query, topicUrl, withQuery } from "../kit/kit.ts";

interface Place {
  readonly partition: number | string;
  readonly offset: string;
}

export const recordsPath = (topic: string): string => `${topicUrl(topic)}/records`;

export function recordPath(topic: string, { partition, offset }: Place): string {
  return `${recordsPath(topic)}/${encodeURIComponent(partition)}/${encodeURIComponent(offset)}`;
}

/**
 * The query parameter for requests that load a single listed record again. They use read_uncommitted, because the list can include records
 * of open or aborted transactions.
 */
export const EVEN_UNCOMMITTED = { isolation: "read_uncommitted" } as const;

/** Returns the download URL of a record's key or value. Without `part`, it is that of the whole record as JSON. */
export function recordFileUrl(topic: string, place: Place, part?: "key" | "value", subjects: Query = {}): string {
  const path = recordPath(topic, place);
  return part === undefined
    ? apiUrl(path, { ...EVEN_UNCOMMITTED, decode: true, ...subjects })
    : apiUrl(`${path}/${part}`, EVEN_UNCOMMITTED);
}

export function recordUrl(topic: string, { partition, offset }: Place, view: "record" | "offset" = "record"): string {
  return withQuery(`${topicUrl(topic)}/messages`, { view, partition, offset });
}
