/** The records of a topic. */
import { TopicFrame } from "../topics/topic-frame.tsx";

export function MessagesPage({ topic = "" }: { topic?: string }) {
  return <TopicFrame topic={topic}>{() => null}</TopicFrame>;
}
