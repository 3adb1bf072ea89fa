/** Names the topics that brokers have created because an application asked for them. A typing mistake in a name does that. */
import { Fragment } from "preact";
import { NameLink, Notice, topicUrl } from "../kit/kit.ts";

/** Nothing if there is none. */
export function CreatedTopics({ topics }: { topics: readonly string[] }) {
  if (topics.length === 0) return null;
  return (
    <Notice title="Topics that were created automatically">
      <span class="text-links">
        In the last hour, the application asked for topics that did not exist, and the broker created them:{" "}
        {topics.map((topic, index) => (
          <Fragment key={topic}>
            {index > 0 && ", "}
            <NameLink href={topicUrl(topic)} text={topic} />
          </Fragment>
        ))}
      </span>
    </Notice>
  );
}
