/** Names the topics that brokers have created automatically because an application asked for them. A mistyped topic name causes that. */
import { Fragment } from "preact";
import { NameLink, Notice, topicUrl } from "../kit/kit.ts";

/** Shows a notice that lists the automatically created topics. It renders nothing if `topics` is empty. */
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
