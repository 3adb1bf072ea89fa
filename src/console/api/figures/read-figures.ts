/** The figures of topics, for any route. They contain only what the visitor may describe. */
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { DAY_STEPS, HISTORY_STEPS, type HistorySpan, STEP_MS } from "../../../protocol/figure-report.ts";
import { addTopics, nameRates } from "./add-figures.ts";
import { addHistories } from "./add-histories.ts";
import { askBrokers } from "./ask-brokers.ts";
import type { History, HistoryRange, MissingBroker, TopicFigures } from "./figure-schemas.ts";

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

/** It is taken before the brokers are asked, so that each has ended the last step. */
function getSpan(kafka: KafkaClient, range: HistoryRange): HistorySpan {
  return { endStep: Math.floor(kafka.options.clock.wallMs() / STEP_MS), steps: range === "day" ? DAY_STEPS : HISTORY_STEPS };
}

/** Without a topic: of the totals. */
export async function readHistory(kafka: KafkaClient, range: HistoryRange, topic?: string): Promise<History> {
  const span = getSpan(kafka, range);
  const { reports, missing } = await askBrokers(kafka, { history: topic ?? null, span });
  return { ...addHistories([...reports.values()], span, topic !== undefined), missing };
}
