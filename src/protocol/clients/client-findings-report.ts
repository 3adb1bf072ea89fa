/**
 * What one broker has seen of producers and connections that get no error. `client/admin/findings/client-findings.ts` judges it.
 *
 * One broker cannot tell whether a client or a topic is busy at another. So there are up to three steps. Each broker names its candidates,
 * then all say what they know about those, and then the keys of the confirmed topics are sampled.
 */
import { checked, json, ownCall, pickStrings } from "../own-tags.ts";
import type { ApplicationName } from "./clients-report.ts";

/** The maximum length of each list in a request or a response. */
export const CLIENT_FINDINGS_MAX = 50;
/** Records are counted in periods of this length. WRITE_PERIODS complete periods are evaluated. */
export const WRITE_PERIOD_MS = 20_000;
export const WRITE_PERIODS = 4;
/** The fraction of a topic's records in one partition from which the topic counts as uneven. */
export const UNEVEN_SHARE = 0.9;

/** An application that keeps asking for metadata, and does nothing else at this broker. */
export interface MetadataOnlyFields {
  readonly application: ApplicationName;
  readonly listeners: readonly string[];
  /** "host:port" of the first few brokers in its last response. */
  readonly givenAddresses: readonly string[];
  readonly requests: number;
  /** The time since the first of these requests. */
  readonly forMs: number;
}

export interface OldTimestampFields {
  /** Null if the user may not see the application. */
  readonly application: ApplicationName | null;
  readonly topic: string;
  readonly records: number;
  /** The maximum timestamp of the last expired batch. */
  readonly timestamp: number;
  readonly isLikeSeconds: boolean;
  readonly retentionMs: number;
  /** The time since that batch arrived. */
  readonly agoMs: number;
}

/** The records that clients have sent to this broker in one period. */
export interface WritePeriodFields {
  readonly records: number;
  /** The partition with the majority of the records, if there is one. Otherwise it is any partition, or -1. */
  readonly partition: number;
  /** A lower bound of the number of records that this partition has received. */
  readonly partitionRecords: number;
}

export interface TopicWritesFields {
  readonly topic: string;
  readonly partitionCount: number;
  /** The current period, and then `WRITE_PERIODS` whole ones, the latest first. */
  readonly periods: readonly WritePeriodFields[];
  /** The bytes since one partition began to get nearly all records. */
  readonly unevenBytes: number;
}

/** Key counts of a partition's latest records. They reveal nothing of the records' content. */
export interface KeySample {
  readonly records: number;
  readonly withoutKey: number;
  readonly distinctKeys: number;
  readonly withCommonestKey: number;
}

export interface PartitionName {
  readonly topic: string;
  readonly partition: number;
}

export interface PartitionWritersFields extends PartitionName {
  readonly writers: readonly ApplicationName[];
  /** Null: this broker is not the leader, or cannot read the records now. */
  readonly keys: KeySample | null;
}

/** Each field is one question. */
export interface ClientFindingsRequest {
  /** Asks for `metadataOnly`, `oldTimestamps` and `uneven`. With `topic`, only for what is about that topic. */
  readonly candidates?: { readonly topic?: string | undefined } | undefined;
  /** Asks for `isWorking`. */
  readonly applications?: readonly ApplicationName[] | undefined;
  /** Asks for `writes`. */
  readonly topics?: readonly string[] | undefined;
  /** Asks for `partitions`. */
  readonly partitions?: readonly PartitionName[] | undefined;
}

export interface ClientFindingsAnswer {
  readonly metadataOnly: readonly MetadataOnlyFields[];
  readonly oldTimestamps: readonly OldTimestampFields[];
  /** The topics that look uneven from this broker's counts. */
  readonly uneven: readonly string[];
  /** For each application of the request, whether it does more here than ask for metadata. */
  readonly isWorking: readonly boolean[];
  /** A topic is left out if this broker's counts of it are incomplete, or must not be judged now. */
  readonly writes: readonly TopicWritesFields[];
  readonly partitions: readonly PartitionWritersFields[];
}

const pickText = (value: unknown): string | null => (typeof value === "string" ? value : null);

function pickObjects(list: unknown): Record<string, unknown>[] {
  return Array.isArray(list) ? list.slice(0, CLIENT_FINDINGS_MAX).map((each) => Object(each)) : [];
}

export const CLIENT_FINDINGS_CALL = ownCall(
  10_191,
  checked<ClientFindingsRequest>(({ candidates, applications, topics, partitions }) => ({
    candidates: candidates === undefined ? undefined : { topic: pickText(Object(candidates).topic) ?? undefined },
    applications: pickObjects(applications).map(({ principal, clientId, addresses }) => ({
      principal: pickText(principal),
      clientId: pickText(clientId),
      addresses: pickStrings(addresses),
    })),
    topics: pickStrings(topics).slice(0, CLIENT_FINDINGS_MAX),
    partitions: pickObjects(partitions).flatMap(({ topic, partition }) =>
      typeof topic === "string" && Number.isSafeInteger(partition) ? { topic, partition: partition as number } : [],
    ),
  })),
  json<ClientFindingsAnswer>(),
);
