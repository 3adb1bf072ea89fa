/** The records of a topic. */
import { TopicHeader } from "../topics/topic-header.tsx";

export function MessagesPage({ topic = "" }: { topic?: string }) {
  return <TopicHeader topic={topic} />;
}
