/** The figures of topics, for any route. They contain only what the visitor may describe. */
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { addHistories, addTopics, nameRates } from "./add-figures.ts";
import { askBrokers } from "./ask-brokers.ts";
import type { History, MissingBroker, TopicFigures } from "./figure-schemas.ts";

const IDLE: TopicFigures = { ...nameRates([]), storedBytes: 0 };

export interface FiguresOfTopics {
  /** Zeros for a topic that is empty and idle, unknown or hidden. */
  get(name: string): TopicFigures;
  readonly missing: MissingBroker[];
}

/** At most 1,000 names. Without names: of all topics. */
export async function readTopicFigures(kafka: KafkaClient, names?: readonly string[]): Promise<FiguresOfTopics> {
  const { reports, missing } = await askBrokers(kafka, { topics: names ?? "all", isSurveyed: names === undefined });
  const topics = addTopics(reports.values());
  return { get: (name) => topics.get(name) ?? IDLE, missing };
}

/** Without a topic: of the totals. The history of a topic begins with the first call, and ends ten minutes after the last. */
export async function readHistory(kafka: KafkaClient, topic?: string): Promise<History> {
  // Taken first, so that every broker has ended the last step.
  const nowMs = kafka.options.clock.wallMs();
  const { reports, missing } = await askBrokers(kafka, { history: topic ?? null });
  return { ...addHistories([...reports.values()], nowMs), missing };
}
