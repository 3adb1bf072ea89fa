/** The header that the pages of one topic share. */
import type { ComponentChildren } from "preact";
import { PageHeader, topicUrl } from "../kit/kit.ts";

export function TopicHeader({ topic, actions }: { topic: string; actions?: ComponentChildren }) {
  const url = topicUrl(topic);
  const tabs = [
    { href: url, label: "Partitions" },
    { href: `${url}/messages`, label: "Messages" },
    { href: `${url}/settings`, label: "Settings" },
  ];
  return <PageHeader title={topic} crumbs={[{ href: "/topics", label: "Topics" }]} tabs={tabs} actions={actions} />;
}
