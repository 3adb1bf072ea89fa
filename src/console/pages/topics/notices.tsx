/** Notices on the pages of topics: incomplete stats, a topic that a cluster link writes, and warnings after a change. */
import type { TopicDetail, TopicList } from "../../api/topics/topic-schemas.ts";
import { linkUrl, Notice, toast, toSentence, UserText } from "../kit/kit.ts";

export function MissingStats({ missing }: Pick<TopicList, "missing">) {
  if (missing.length === 0) return null;
  return (
    <Notice tone="warning" title="Sizes and rates are incomplete">
      They lack the partitions of {missing.length === 1 ? "broker" : "brokers"} {missing.map(({ id }) => id).join(", ")}.
    </Notice>
  );
}

export function CopyNotice({ topic: { copy, allowed } }: { topic: TopicDetail }) {
  if (copy === null) return null;
  const name = <UserText text={copy.link} />;
  const writes = copy.forwards ? "Writes are forwarded to the source." : "Writes are rejected until it is promoted.";
  return (
    <Notice tone={copy.isStopped ? "warning" : "info"}>
      This topic is a copy that {copy.link === "" ? "a" : "the"} link{" "}
      {allowed.describeLinks ? <a href={linkUrl(copy.link)}>{name}</a> : name} writes.{" "}
      {copy.isStopped ? "It has stopped, and receives no new records." : `${writes} Its partitions and settings follow the source.`}
    </Notice>
  );
}

export function reportDone(text: string, { warning }: { warning: string | null }): void {
  toast(text);
  if (warning !== null) toast(toSentence(warning), "danger");
}
