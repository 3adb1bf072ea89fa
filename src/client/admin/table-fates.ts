/** Tells the user what happens to a topic's Iceberg table when the topic is deleted. */
import type { KafkaClient } from "../kafka-client.ts";
import { tryInTime } from "./ask-brokers.ts";
import { listTables } from "./tables.ts";

const KEPT =
  "stays until `weir table drop` if it has rows that the topic has lost. Otherwise it is kept as long as the topic can be undeleted, and an undeletion brings it back.";

/**
 * Maps each topic that has an Iceberg table to a sentence about what deleting the topic does to that table. If the brokers fail to list
 * their tables, the result is empty, so that the deletion can still go ahead.
 */
export async function describeTableFates(client: KafkaClient, topics: readonly string[]): Promise<ReadonlyMap<string, string>> {
  const answer = await tryInTime(client.options.clock, listTables(client, { topics, hasDetail: true }));
  if (answer === undefined || answer.tables.length === 0) return new Map();
  const fate = answer.reading?.outside ? "stays in the outside catalog." : KEPT;
  return new Map(answer.tables.map(({ topic, namespace, name }) => [topic, `Table ${namespace}.${name} of topic ${topic} ${fate}`]));
}
