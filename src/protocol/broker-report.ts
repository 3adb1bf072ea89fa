/**
 * What `weir cluster brokers` shows and Kafka's DescribeCluster has no field for. The request carries an empty tagged field, and the answer one with JSON. Servers and
 * clients that do not know the tag pass over it.
 */
import type { UnknownTaggedField } from "./field-types.ts";

/** Far above those that Kafka gives out one by one. */
const TAG = 10_100;

export interface BrokerReportFields {
  readonly id: number;
  readonly rack: string | null;
  readonly state: string;
  readonly wal: string;
  readonly walId: string;
  /** Wall time in ms; null when the broker does not answer. */
  readonly sinceMs: number | null;
  /** How many it owns, also of topics that the client may not describe. Earlier releases do not say it. */
  readonly partitions?: number;
}

interface Tagged {
  readonly unknownTaggedFields?: readonly UnknownTaggedField[];
}

export function askForReports(): UnknownTaggedField[] {
  return [{ tag: TAG, data: new Uint8Array() }];
}

export function asksForReports({ unknownTaggedFields }: Tagged): boolean {
  return unknownTaggedFields?.some(({ tag }) => tag === TAG) === true;
}

export function tagReports(reports: readonly BrokerReportFields[]): UnknownTaggedField[] {
  return [{ tag: TAG, data: Buffer.from(JSON.stringify(reports)) }];
}

/** undefined: the server does not know the tag. */
export function readReports({ unknownTaggedFields }: Tagged): readonly BrokerReportFields[] | undefined {
  const field = unknownTaggedFields?.find(({ tag }) => tag === TAG);
  return field === undefined ? undefined : (JSON.parse(Buffer.from(field.data).toString()) as readonly BrokerReportFields[]);
}
