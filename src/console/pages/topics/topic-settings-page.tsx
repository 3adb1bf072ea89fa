/** The settings of a topic. */
import { TopicHeader } from "./topic-header.tsx";

export function TopicSettingsPage({ topic = "" }: { topic?: string }) {
  return <TopicHeader topic={topic} />;
}
