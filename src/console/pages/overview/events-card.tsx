/** The console's card for recent broker events: starts, stops, failures and failovers. */
import { useState } from "preact/hooks";
import type { ClusterEvent } from "../../../protocol/report-schemas.ts";
import type { ClusterEventList, ClusterOverview } from "../../api/cluster/cluster-schemas.ts";
import { Button, Card, ErrorNotice, formatAgo, formatInteger, formatTime, useApi } from "../kit/kit.ts";

const TONES = { error: "danger", warning: "warning", info: "neutral" } as const;
const SEVERITIES = { error: "Error: ", warning: "Warning: ", info: "" } as const;

function EventList({ events, nowMs }: { events: readonly ClusterEvent[]; nowMs: number }) {
  return (
    <ol class="overview-events" aria-label="Recent events">
      {events.map(({ id, atMs, severity, message }) => (
        <li key={id} class={`tone-${TONES[severity]}`}>
          <span>
            <span class="visually-hidden">{SEVERITIES[severity]}</span>
            {message}
          </span>
          <time class="muted small nowrap" title={formatAgo(atMs, nowMs)}>
            {formatTime(atMs)}
          </time>
        </li>
      ))}
    </ol>
  );
}

function AllEvents({ newest, nowMs }: { newest: readonly ClusterEvent[]; nowMs: number }) {
  const all = useApi<ClusterEventList>("/cluster/events", { query: { limit: 1000 }, refreshMs: 5000 });
  return (
    <>
      <ErrorNotice error={all.error} />
      <EventList events={all.data?.items ?? newest} nowMs={nowMs} />
    </>
  );
}

export function EventsCard({ cluster: { events, atMs } }: { cluster: ClusterOverview }) {
  const [showsAll, setShowsAll] = useState(false);
  if (events === null || events.total === 0) return null;
  const toggle = events.total > events.items.length && (
    <Button small expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
      {showsAll ? "Show fewer" : `Show all ${formatInteger(events.total)}`}
    </Button>
  );
  return (
    <Card flush title="Recent events" actions={toggle}>
      {showsAll ? <AllEvents newest={events.items} nowMs={atMs} /> : <EventList events={events.items} nowMs={atMs} />}
    </Card>
  );
}
