/**
 * The frame around all pages of one topic. It shows the header with its tabs and actions, and handles a topic that is missing or hidden.
 */
import { type ComponentChildren, Fragment } from "preact";
import { useState } from "preact/hooks";
import type { TopicDetail } from "../../api/topics/topic-schemas.ts";
import {
  Await,
  Badge,
  Button,
  Card,
  isAllowed,
  LinkButton,
  Menu,
  PageHeader,
  topicUrl,
  useApi,
  useIsNarrow,
  withQuery,
} from "../kit/kit.ts";
import { EmptyTopicDialog } from "./empty-topic-dialog.tsx";
import { CopyNotice } from "./notices.tsx";
import { DeleteTopicDialog, ForkDialog } from "./topic-dialogs.tsx";
import "./topics.css";

interface TopicFrameProps {
  topic: string;
  /** The interval at which the topic is reloaded. A page that shows the number of partitions sets it. */
  refreshMs?: number;
  children: (topic: TopicDetail, reload: () => void) => ComponentChildren;
}

const CRUMBS = [{ href: "/topics", label: "Topics" }];

function TopicActions({ topic, onEmptied }: { topic: TopicDetail; onEmptied: () => void }) {
  const [dialog, setDialog] = useState<"fork" | "empty" | "delete">();
  const close = () => setDialog(undefined);
  const isNarrow = useIsNarrow();
  const buttons = (
    <>
      <LinkButton icon="groups" href={withQuery("/groups", { topic: topic.name })}>
        Groups that read it
      </LinkButton>
      {!topic.isInternal && (
        <LinkButton icon="schemas" href={withQuery("/schemas", { topic: topic.name })}>
          Its schemas
        </LinkButton>
      )}
      {topic.allowed.read && !topic.isInternal && isAllowed("createTopics") && (
        <Button icon="fork" onClick={() => setDialog("fork")}>
          Fork
        </Button>
      )}
      {topic.allowed.empty && topic.copy === null && (
        <Button icon="empty" onClick={() => setDialog("empty")}>
          Empty
        </Button>
      )}
      {topic.allowed.delete && (topic.copy?.isStopped ?? true) && (
        <Button icon="trash" onClick={() => setDialog("delete")}>
          Delete
        </Button>
      )}
    </>
  );
  return (
    <>
      {isNarrow ? (
        <Menu label="Actions" icon="down">
          {buttons}
        </Menu>
      ) : (
        buttons
      )}
      {dialog === "fork" && <ForkDialog topic={topic} onClose={close} />}
      {dialog === "empty" && <EmptyTopicDialog name={topic.name} onDone={onEmptied} onClose={close} />}
      {dialog === "delete" && <DeleteTopicDialog topic={topic} onClose={close} />}
    </>
  );
}

export function TopicFrame({ topic, refreshMs, children }: TopicFrameProps) {
  const url = topicUrl(topic);
  const loaded = useApi<TopicDetail>(url, refreshMs === undefined ? {} : { refreshMs });
  const { data, error, reload } = loaded;
  // Counts how often the topic was emptied. Each increment remounts the page's content, so that it shows no deleted records.
  const [emptyings, setEmptyings] = useState(0);
  const content = <Await loaded={loaded}>{(detail) => <Fragment key={emptyings}>{children(detail, reload)}</Fragment>}</Await>;
  const hasFailed = data === undefined && error !== undefined;
  const tabs = [
    { href: `${url}/messages`, label: "Messages" },
    { href: url, label: "Partitions" },
    { href: `${url}/table`, label: "Table" },
    { href: `${url}/settings`, label: "Settings" },
  ];
  return (
    <>
      <PageHeader
        title={topic}
        crumbs={CRUMBS}
        badges={data?.isInternal ? <Badge>Internal</Badge> : data?.copy && <Badge tone="info">Copy</Badge>}
        actions={data && <TopicActions topic={data} onEmptied={() => setEmptyings(emptyings + 1)} />}
        {...(hasFailed ? {} : { tabs })}
      />
      {data && <CopyNotice topic={data} />}
      {hasFailed ? <Card>{content}</Card> : content}
    </>
  );
}
