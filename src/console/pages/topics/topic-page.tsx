/** The partitions of a topic. */
import { TopicHeader } from "./topic-header.tsx";

export function TopicPage({ topic = "" }: { topic?: string }) {
  return <TopicHeader topic={topic} />;
}
