/**
 * What `weir cluster` and `weir topic describe` print about client applications. Those commands also succeed if the brokers do not report
 * applications.
 */
import { ignoreTrouble } from "../../../base/trouble.ts";
import type { Attention } from "../../../client/admin/attention.ts";
import { type Application, isTool, listProblems } from "../../../client/admin/clients/add-applications.ts";
import { readApplications } from "../../../client/admin/clients/read-applications.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { counted } from "../../output.ts";
import { nameApplications } from "../client-text.ts";

export interface TopicWriters {
  /** The applications that have written to the topic in the last hour. Null if the server does not report applications. */
  readonly writers: readonly Pick<Application, "principal" | "clientId" | "addresses">[] | null;
  /**
   * The node ids of the brokers whose list of applications is missing or incomplete. `writers` may lack applications that use those
   * brokers.
   */
  readonly writersMissingFrom: readonly number[];
}

/**
 * Reads which applications write to the topics `names`, or to all topics if it is empty. Returns a function that looks them up by topic.
 */
export async function readWriters(client: KafkaClient, names: readonly string[]): Promise<(topic: string) => TopicWriters> {
  const found = await readApplications(client, { topic: names.length === 1 ? names[0] : undefined }).catch(ignoreTrouble);
  if (found?.isSupported !== true) return () => ({ writers: null, writersMissingFrom: [] });
  const writes = found.applications.flatMap(({ principal, clientId, addresses, topics }) =>
    topics.filter(({ producedBytes }) => producedBytes !== null).map(({ name }) => ({ name, writer: { principal, clientId, addresses } })),
  );
  const byTopic = Map.groupBy(writes, ({ name }) => name);
  const writersMissingFrom = found.incompleteBrokers;
  return (topic) => ({ writers: byTopic.get(topic)?.map(({ writer }) => writer) ?? [], writersMissingFrom });
}

/**
 * Returns the line "writers" of `weir topic describe`, as a field for `renderFields`. Returns no field if no writers are known and no
 * broker's list is missing.
 */
export function renderWriters({ writers, writersMissingFrom }: TopicWriters): (readonly [string, string])[] {
  if (writers === null) return [];
  const parts = [...(writers.length > 0 ? [nameApplications(writers)] : []), ...writersMissingFrom.map((id) => `unknown at broker ${id}`)];
  return parts.length === 0 ? [] : [["writers", parts.join(", ")]];
}

/**
 * Returns a note for `weir cluster` that says how many client applications got errors in the last hour, or no note if none did. The note
 * does not affect the cluster's health status.
 */
export async function readFailingNote(client: KafkaClient): Promise<Attention[]> {
  const found = await readApplications(client, { isFailing: true }).catch(ignoreTrouble);
  const count = found?.applications.filter((application) => !isTool(application) && listProblems(application).length > 0).length ?? 0;
  if (found === undefined || count === 0) return [];
  const least = found.incompleteBrokers.length > 0 ? "At least " : "";
  const message = `${least}${counted(count, "application")} got errors in the last hour. Run: weir cluster clients --problems`;
  return [{ severity: "info", code: "client-errors", message, remedy: null, broker: null }];
}
