/** Lists problems and findings with their remedies, and links to the affected brokers, groups, topics and applications. */
import { useState } from "preact/hooks";
import type { Attention } from "../../../client/admin/result-schemas.ts";
import { ApplicationLine } from "../clients/application-links.tsx";
import { SilenceButton } from "../clients/silences.tsx";
import { Badge, Button, Command, formatAgo, formatTime, groupUrl, QuotingText, topicUrl, toSentence, usePath } from "../kit/kit.ts";
import "./overview.css";

const SEVERITIES = { error: ["danger", "Error"], warning: ["warning", "Warning"], info: ["info", "Note"] } as const;

/** The number of items that are shown before "Show all". More would push the stats off the screen. The most severe come first. */
const FIRST_SHOWN = 4;

function listLinks({ code, broker, group, topic }: Attention): (readonly [string, string])[] {
  if (code === "connector-failed") return [["Show failures", "/connectors"]];
  if (topic !== undefined && code.startsWith("table-")) return [["Show table", `${topicUrl(topic)}/table`]];
  return [
    ...(broker === null ? [] : [["Show brokers", "/brokers"] as const]),
    ...(group === undefined ? [] : [["Show group", groupUrl(group)] as const]),
    ...(topic === undefined ? [] : [["Show topic", topicUrl(topic)] as const]),
  ];
}

/** Shows a remedy. If it ends with a `weir` command, that is shown with a copy button and without a full stop. */
function Remedy({ text }: { text: string }) {
  const [, advice, command] = /^(.*\b[Rr]un:) (weir [^\n]*[^.\n])$/.exec(text) ?? [];
  return (
    <>
      <p class="muted small">
        <QuotingText text={advice ?? toSentence(text)} />
      </p>
      {command !== undefined && <Command text={command} />}
    </>
  );
}

/**
 * Returns a stable rendering key for each item. The message cannot be the key, because the times in it change at each refresh, which would
 * close the item's open dialog.
 */
function listKeys(items: readonly Attention[]): string[] {
  const counts = new Map<string, number>();
  return items.map(({ code, broker, group, topic, transactionalId }) => {
    const subject = JSON.stringify([code, broker, group, topic, transactionalId]);
    counts.set(subject, (counts.get(subject) ?? 0) + 1);
    return `${subject} ${counts.get(subject)}`;
  });
}

interface AttentionListProps {
  label: string;
  items: readonly Attention[];
  nowMs: number;
  hasLinks?: boolean;
}

export function AttentionList({ label, items, nowMs, hasLinks = false }: AttentionListProps) {
  const [showsAll, setShowsAll] = useState(false);
  const path = usePath();
  if (items.length === 0) return null;
  const keys = listKeys(items);
  return (
    <ul class="overview-attention" aria-label={label}>
      {(showsAll ? items : items.slice(0, FIRST_SHOWN)).map((item, at) => (
        <li key={keys[at]}>
          <Badge tone={SEVERITIES[item.severity][0]}>{SEVERITIES[item.severity][1]}</Badge>
          <div class="grow">
            <QuotingText text={toSentence(item.message)} />{" "}
            {hasLinks &&
              listLinks(item)
                .filter(([, url]) => url !== path)
                .map(([text, url]) => (
                  <a key={text} class="nowrap" href={url}>
                    {text}
                  </a>
                ))}
            {item.remedy && <Remedy text={item.remedy} />}
            <ApplicationLine small applications={item.applications ?? []} />
          </div>
          <SilenceButton finding={item} />
          {item.atMs !== undefined && (
            <time class="muted small nowrap" title={formatTime(item.atMs)}>
              {formatAgo(item.atMs, nowMs)}
            </time>
          )}
        </li>
      ))}
      {items.length > FIRST_SHOWN && (
        <li>
          <Button small expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? "Show fewer" : `Show all ${items.length}`}
          </Button>
        </li>
      )}
    </ul>
  );
}
