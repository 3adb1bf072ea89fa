/**
 * One broker's observations of clients that have a problem but get no error: they only ask for metadata, use an old password, write expired
 * timestamps, or write nearly everything to one partition. `client/admin/findings/client-findings.ts` evaluates them.
 *
 * One broker cannot tell whether a client or a topic is busy at another broker. So there are up to three rounds of requests. First, each
 * broker names the clients and topics that look suspect to it. Then all brokers report what they know about those. Last, record keys are
 * sampled from the topics that are confirmed to be unevenly written.
 */
import { checked, json, ownCall, pickStrings } from "../own-tags.ts";
import type { ApplicationName } from "./clients-report.ts";

/** The maximum length of each list in a request or a response, except `oldPasswords`. */
export const CLIENT_FINDINGS_MAX = 50;
/**
 * A broker counts the records that are produced to each topic in periods of this length, to detect unevenly written topics. The last
 * WRITE_PERIODS complete periods are evaluated.
 */
export const WRITE_PERIOD_MS = 20_000;
export const WRITE_PERIODS = 4;
/** A topic counts as unevenly written if one partition gets at least this fraction of its records. */
export const UNEVEN_SHARE = 0.9;

/** An application that keeps asking for metadata, and does nothing else at this broker. */
export interface MetadataOnlyFields {
  readonly application: ApplicationName;
  readonly listeners: readonly string[];
  /** The "host:port" of the first few brokers in the last Metadata response that the application received. */
  readonly givenAddresses: readonly string[];
  readonly requests: number;
  /** How long ago the application sent its first Metadata request. */
  readonly forMs: number;
}

/** An application's open connections that authenticated before their user's password was changed, and the hosts of those connections. */
export interface OldPasswordFields extends ApplicationName {
  readonly principal: string;
  readonly connections: number;
}

export interface OldTimestampFields {
  /** The application that has written records with expired timestamps. It is null if the requesting user may not see that application. */
  readonly application: ApplicationName | null;
  readonly topic: string;
  readonly records: number;
  /** The maximum timestamp of the last batch that was already older than the topic's retention when it arrived. */
  readonly timestamp: number;
  readonly isLikeSeconds: boolean;
  readonly retentionMs: number;
  /** The time since the last batch with an expired timestamp arrived. */
  readonly agoMs: number;
}

/** The number of records that clients have produced to one topic at this broker in one period. */
export interface WritePeriodFields {
  readonly records: number;
  /** The partition with the majority of the records, if there is one. Otherwise it is any partition, or -1. */
  readonly partition: number;
  /** A lower bound on the number of records that `partition` has received in this period. */
  readonly partitionRecords: number;
}

export interface TopicWritesFields {
  readonly topic: string;
  readonly partitionCount: number;
  /** The topic's record counts for the current period, followed by those of `WRITE_PERIODS` complete periods, the latest first. */
  readonly periods: readonly WritePeriodFields[];
  /** The bytes that were produced to the topic since one partition began to get nearly all its records. */
  readonly unevenBytes: number;
}

/** Statistics about the keys of a partition's latest records. They are only counts, and reveal nothing of the records' content. */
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
  /** Statistics of the partition's latest keys. It is null if this broker is not the leader, or cannot read the records now. */
  readonly keys: KeySample | null;
}

/** A request for a broker's observations of clients. Each field is optional, and asks for a different part of `ClientFindingsAnswer`. */
export interface ClientFindingsRequest {
  /**
   * Asks for the clients and topics that look suspect to this broker: `metadataOnly`, `oldPasswords`, `oldTimestamps` and `uneven` in the
   * response. `topic` limits them to one topic.
   */
  readonly candidates?: { readonly topic?: string | undefined } | undefined;
  /** Asks for the `oldPasswords` of only this user, including silenced ones. */
  readonly principal?: string | undefined;
  /** Asks whether these applications do more than request metadata (`isWorking` in the response). */
  readonly applications?: readonly ApplicationName[] | undefined;
  /** Asks for the recent record counts of these topics (`writes` in the response). */
  readonly topics?: readonly string[] | undefined;
  /** Asks for the writers and the key statistics of these partitions (`partitions` in the response). */
  readonly partitions?: readonly PartitionName[] | undefined;
}

export interface ClientFindingsAnswer {
  readonly metadataOnly: readonly MetadataOnlyFields[];
  /** It is complete, and the broker's table of applications limits its length. Releases up to 0.7.0 do not send it. */
  readonly oldPasswords?: readonly OldPasswordFields[];
  readonly oldTimestamps: readonly OldTimestampFields[];
  /** The topics in which, by this broker's counts, one partition gets nearly all records. */
  readonly uneven: readonly string[];
  /**
   * Has one entry for each application that the request names. It is true if that application sends this broker more than just requests for
   * metadata.
   */
  readonly isWorking: readonly boolean[];
  /**
   * The recent record counts of the requested topics. A topic is left out if this broker's counts for it are incomplete, or cannot be used
   * now to decide whether it is unevenly written.
   */
  readonly writes: readonly TopicWritesFields[];
  readonly partitions: readonly PartitionWritersFields[];
}

const pickText = (value: unknown): string | null => (typeof value === "string" ? value : null);

function pickObjects(list: unknown): Record<string, unknown>[] {
  return Array.isArray(list) ? list.slice(0, CLIENT_FINDINGS_MAX).map((each) => Object(each)) : [];
}

export const CLIENT_FINDINGS_CALL = ownCall(
  10_191,
  checked<ClientFindingsRequest>(({ candidates, principal, applications, topics, partitions }) => ({
    candidates: candidates === undefined ? undefined : { topic: pickText(Object(candidates).topic) ?? undefined },
    principal: pickText(principal) ?? undefined,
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
