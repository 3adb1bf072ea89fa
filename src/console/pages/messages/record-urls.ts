/** Where records are, in the API and in the console. */
import { topicUrl, withQuery } from "../kit/kit.ts";

interface Place {
  readonly partition: number | string;
  readonly offset: string;
}

export const recordsPath = (topic: string): string => `${topicUrl(topic)}/records`;

export function recordPath(topic: string, { partition, offset }: Place): string {
  return `${recordsPath(topic)}/${encodeURIComponent(partition)}/${encodeURIComponent(offset)}`;
}

export function recordUrl(topic: string, { partition, offset }: Place, view: "record" | "offset" = "record"): string {
  return withQuery(`${topicUrl(topic)}/messages`, { view, partition, offset });
}
