/**
 * Tells the user what happens to a topic's Iceberg table when the topic is deleted. Normally the table is kept for as long as the topic can
 * be undeleted. But a controller of a release before 0.2.0 drops it at once, and any broker can become the controller. Such old brokers can
 * join any cluster whose format is below 16.
 */
import { FORMAT_CALL } from "../../protocol/broker-report.ts";
import type { ClientConnection } from "../client-connection.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { tryInTime } from "./ask-brokers.ts";
import { listTables } from "./tables.ts";

/**
 * From this version of the cluster's metadata format on, a deleted topic's Iceberg table is certain to be kept. Releases before 0.2.0 drop
 * such tables, but cannot run in a cluster of this format. They also do not support the request that reports the format.
 */
const KEEPING_FORMAT = 16;
const EARLY_RELEASE = "a release before 0.2.0, which drops the tables of deleted topics";

/** The reason why undeleting a topic may not bring its Iceberg table back. */
export interface TableRisk {
  /** The reason, as a sentence for the user. */
  readonly reason: string;
  /**
   * Whether a running broker may drop the tables of deleted topics. If it is false, the risk arises only if a broker of an older release is
   * started.
   */
  readonly isPresent: boolean;
}

/**
 * Checks whether a broker of a release before 0.2.0 could drop the Iceberg table of a deleted topic. Returns undefined if the table is
 * certain to be kept with the topic. Rejects with a Trouble.
 */
export async function findTableRisk(client: KafkaClient): Promise<TableRisk | undefined> {
  const readLevel = async (connection: Promise<ClientConnection>) => (await askBroker(await connection, FORMAT_CALL, null))?.level ?? 0;
  if ((await client.retrying(() => readLevel(client.any()))) >= KEEPING_FORMAT) return undefined;
  const nodeIds = await client.retrying(() => client.listBrokers());
  const levels = await Promise.all(nodeIds.map((id) => tryInTime(client.options.clock, readLevel(client.broker(id)))));
  const [early, silent] = [nodeIds[levels.indexOf(0)], nodeIds[levels.indexOf(undefined)]];
  if (early !== undefined) return { reason: `Broker ${early} runs ${EARLY_RELEASE}. Upgrade all brokers.`, isPresent: true };
  if (silent !== undefined) return { reason: `Broker ${silent} does not respond, and may run ${EARLY_RELEASE}.`, isPresent: true };
  return { reason: `Below cluster format ${KEEPING_FORMAT}, a broker can still start with ${EARLY_RELEASE}.`, isPresent: false };
}

/**
 * Maps each topic that has an Iceberg table to a sentence about what deleting the topic does to that table. If the brokers fail to list
 * their tables, the result is empty, so that the deletion can still go ahead.
 */
export async function describeTableFates(client: KafkaClient, topics: readonly string[]): Promise<ReadonlyMap<string, string>> {
  const answer = await tryInTime(client.options.clock, listTables(client, { topics, hasDetail: true }));
  if (answer === undefined || answer.tables.length === 0) return new Map();
  const fate = answer.reading?.outside ? "stays in the outside catalog." : describeKeeping(await findTableRisk(client));
  return new Map(answer.tables.map(({ topic, namespace, name }) => [topic, `Table ${namespace}.${name} of topic ${topic} ${fate}`]));
}

function describeKeeping(risk: TableRisk | undefined): string {
  if (risk?.isPresent) return `can be lost at once, also if the topic is undeleted. ${risk.reason}`;
  const kept =
    "stays until `weir table drop` if it has rows that the topic has lost. Otherwise it is kept as long as the topic can be undeleted, and an undeletion brings it back";
  return risk === undefined ? `${kept}.` : `${kept}, unless an older broker starts. ${risk.reason}`;
}
