/**
 * Weir's own request for what a writer must know about a topic: the settings that reject or delete records, and a summary of the records
 * that it has. WRITE on the topic is enough, so the response contains no key and no value.
 */
import type { WriteSettings } from "../../config/topics/write-settings.ts";
import { checked, json, ownCall } from "../own-tags.ts";
import type { KeyFits } from "./key-fits.ts";

/**
 * What a key or value looks like. "number" has the size of a binary number or UUID. "schema" names a schema in its bytes or in a header. A
 * key that begins with the id of a schema that the writer may read has that id as its form.
 */
export type RecordForm = "text" | "number" | "binary" | "schema" | number;

export interface TopicSample {
  readonly fits: KeyFits;
  /** The distinct forms of the sampled keys and values. Null has no form. */
  readonly forms: Readonly<Record<"key" | "value", readonly RecordForm[]>>;
}

/** A sample has this many of the oldest and of the newest records, from at most `partitions` partitions of each leader. */
export const SAMPLE_SIZE = { partitions: 16, records: 50, bytes: 16 * 1024 } as const;

export interface WriteFactsRequest {
  readonly topicId: string;
  /** The partitions to sample, which this broker must lead. */
  readonly partitions: readonly number[];
}

export interface WriteFacts {
  readonly settings: WriteSettings;
  /** It is null if the partitions may have records, but none could be read. */
  readonly sample: TopicSample | null;
}

export const WRITE_FACTS_CALL = ownCall<WriteFactsRequest, WriteFacts>(
  10_144,
  checked(({ topicId, partitions }) => ({
    topicId: typeof topicId === "string" ? topicId : "",
    partitions: Array.isArray(partitions) ? partitions.filter(Number.isInteger) : [],
  })),
  json(),
);
