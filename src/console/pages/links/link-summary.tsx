/** The top of a cluster link's page: its stats, its problems, and the clients that still use the source. */
import type { LinkDetail } from "../../api/links/link-schemas.ts";
import {
  Card,
  Facts,
  formatByteRate,
  formatBytes,
  formatCount,
  formatInteger,
  linkUrl,
  Meter,
  Stat,
  Stats,
  UserText,
  withQuery,
} from "../kit/kit.ts";
import { formatSeconds, formatShare, formatSource, ProblemNotice, STATES } from "./link-parts.tsx";

const ACL_MODES = { once: "Copied once", follow: "Followed", none: "Not copied" } as const;

export function Names({ names: { first, total } }: { names: LinkDetail["sourceUse"]["groups"] }) {
  return (
    <span class="links-names">
      {first.map((name) => (
        <UserText key={name} text={name} truncate />
      ))}
      {total > first.length && <span class="muted">and {formatInteger(total - first.length)} more</span>}
    </span>
  );
}

export function LinkStatsRow({ link }: { link: LinkDetail }) {
  const { copiedShare, bytesLeft, lagRecords, lagSeconds, secondsLeft } = link;
  const states = link.topicStates.map(({ state, count }) => `${formatInteger(count)}\u00a0${STATES[state][1].toLowerCase()}`);
  const topics = <Stat label="Topics" value={formatInteger(link.topics)} hint={states.join(", ")} />;
  if (link.state === "switched") {
    return (
      <Stats>
        {topics}
        <Stat label="Copying" value="Ended" hint="Delete the link when no client uses the source any more" />
      </Stats>
    );
  }
  const left = lagRecords !== null && `${formatCount(lagRecords, "record")} left${bytesLeft ? `, about ${formatBytes(bytesLeft)}` : ""}`;
  return (
    <Stats>
      {topics}
      <Stat label="Copied" value={formatShare(copiedShare)} hint={left}>
        {copiedShare !== null && (
          <div class="links-progress">
            <Meter share={copiedShare} />
          </div>
        )}
      </Stat>
      <Stat
        label="Time left"
        value={link.state === "following" ? "Caught up" : formatSeconds(secondsLeft ? Math.ceil(secondsLeft) : null)}
        hint={`Copying ${formatByteRate(link.bytesPerSecond)}`}
      />
      <Stat
        label="Loss window"
        value={formatSeconds(lagSeconds)}
        hint={lagSeconds === null ? "Known when every topic has caught up once" : "A failover loses nothing older"}
      />
    </Stats>
  );
}

export function Notes({ link }: { link: LinkDetail }) {
  return (
    <>
      {link.notes.map((note) => (
        <ProblemNotice key={`${note.severity} ${note.code}`} tone={note.severity === "problem" ? "danger" : "warning"} problem={note}>
          {note.count > 1 && (
            <a class="small" href={withQuery(`${linkUrl(link.name)}/problems`, { search: note.code })}>
              Show all {formatInteger(note.count)} of this kind
            </a>
          )}
        </ProblemNotice>
      ))}
    </>
  );
}

export function SourceUse({ link: { sourceUse } }: { link: LinkDetail }) {
  const kinds = [
    ["Topics used there after their switch", sourceUse.switchedTopics],
    ["Topics written there in the last minute", sourceUse.writtenTopics],
    ["Groups with members there", sourceUse.groups],
  ] as const;
  const used = kinds.filter(([, { total }]) => total > 0);
  return (
    <Card title="Who still uses the source">
      <div class="links-use">
        {used.map(([label, names]) => (
          <div key={label}>
            <p class="muted small">{label}</p>
            <Names names={names} />
          </div>
        ))}
        {!sourceUse.isComplete && <p class="muted">The link has a problem, so it may not see all clients.</p>}
        {sourceUse.isComplete && used.length === 0 && (
          <p class="muted">No group has members there, and no write was seen in the last minute.</p>
        )}
      </div>
    </Card>
  );
}

export function Options({ link }: { link: LinkDetail }) {
  const { topicPatterns, excludePatterns } = link;
  const chosen = (topicPatterns.join(" ") || "All") + (excludePatterns.length === 0 ? "" : `, except ${excludePatterns.join(" ")}`);
  return (
    <Card title="Source and options">
      <Facts
        items={[
          ["Address", <UserText key="address" text={formatSource(link)} mono />],
          ["Cluster id", <UserText key="id" text={link.sourceClusterId} mono />],
          ...(link.tenant === null ? [] : [["Tenant", link.tenant] as const]),
          ["Chosen topics", <UserText key="topics" text={chosen} />],
          ["Writes to copies", link.forwards ? "Forwarded" : "Rejected"],
          ["ACLs", ACL_MODES[link.acls]],
        ]}
      />
    </Card>
  );
}
