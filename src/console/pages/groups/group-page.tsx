/** The page of one group: its findings and errors, its lag with the trend, its dead letters, its partitions or members, and its history. */
import { useState } from "preact/hooks";
import type { GroupFacts } from "../../api/groups/fact-schemas.ts";
import type { GroupDetail, GroupEventList } from "../../api/groups/group-schemas.ts";
import { ApplicationLine } from "../clients/application-links.tsx";
import { LoadedFindings, useFindings } from "../clients/findings-card.tsx";
import {
  ApiError,
  Await,
  api,
  Badge,
  Button,
  ConfirmDialog,
  ErrorNotice,
  formatAgo,
  formatCompact,
  formatInteger,
  formatTime,
  groupUrl,
  Notice,
  PageHeader,
  Stat,
  Stats,
  toast,
  UserText,
  useApi,
  useNavigate,
  useQuery,
} from "../kit/kit.ts";
import { DeadLettersCard } from "./dead-letters-card.tsx";
import { GroupActivity, GroupProblems, listUnread, SubscriptionsCard } from "./fact-cards.tsx";
import { ErrorsBadge, formatLagTime, IncompleteNotice, REFRESH_MS, StateBadge, TYPE_NAMES } from "./group-parts.tsx";
import { MembersCard, PartitionsCard } from "./group-tables.tsx";
import { HistoryCard } from "./history-card.tsx";
import { LagCauses } from "./lag-causes.tsx";
import { LagCharts } from "./lag-charts.tsx";
import { CopyDialog, DeleteOffsetsDialog, MembersNotice, ResetDialog } from "./offset-dialogs.tsx";

const CRUMBS = [{ href: "/groups", label: "Groups" }];

/** A change of at most 1/2,000 of a consumer group's lag is shown as no change, because past lag samples are rounded by that much. */
const ROUNDED_SHARE = 2_000n;

function describeChange({ trend, lag, isComplete }: GroupDetail): string {
  const [first, last] = [trend[0], trend.at(-1)];
  if (lag === null) return isComplete ? "No offsets to show" : "Not known";
  if (first === undefined || last === undefined || first === last) return "Records that wait";
  const [change, time] = [BigInt(lag) - BigInt(first.lag), formatLagTime(last.atMs - first.atMs)];
  const size = change < 0n ? -change : change;
  return size <= BigInt(lag) / ROUNDED_SHARE
    ? `The same as ${time} ago`
    : `${change > 0n ? "Up" : "Down"} ${formatCompact(Number(size))} in ${time}`;
}

function Summary({ detail }: { detail: GroupDetail }) {
  const assignor = detail.assignor !== "" && (
    <>
      Assignor <UserText text={detail.assignor} />
    </>
  );
  return (
    <Stats>
      <Stat label="Lag" value={formatInteger(detail.lag)} hint={describeChange(detail)} />
      <Stat label="Lag in time" value={formatLagTime(detail.lagMs)} hint="Oldest unread record" />
      {detail.type !== "share" && (
        <Stat
          label="Last commit"
          value={formatAgo(detail.committedAtMs)}
          hint={detail.committedAtMs !== null && formatTime(detail.committedAtMs)}
        />
      )}
      <Stat label="Members" value={formatInteger(detail.members)} hint={detail.members === null ? "They cannot be shown" : assignor} />
      <Stat label="Coordinator" value={`Broker ${detail.coordinator}`} hint={detail.epoch !== null && `Group epoch ${detail.epoch}`} />
    </Stats>
  );
}

function DeleteDialog({ detail, onClose }: { detail: GroupDetail; onClose: () => void }) {
  const navigate = useNavigate();
  const remove = async () => {
    await api(groupUrl(detail.group), { method: "DELETE" });
    toast("The group is deleted");
    navigate("/groups");
  };
  return (
    <ConfirmDialog title="Delete this group?" confirmLabel="Delete group" onConfirm={remove} onClose={onClose}>
      <p>
        The group <UserText text={detail.group} mono /> loses its offsets, and that cannot be undone. Its topics keep their records.
      </p>
      <MembersNotice members={detail.members} />
    </ConfirmDialog>
  );
}

export function GroupPage({ group: segment = "" }: { group?: string }) {
  const group = segment.replace(/^~/, "");
  const path = groupUrl(group);
  const loaded = useApi<GroupDetail>(path, { refreshMs: REFRESH_MS });
  const history = useApi<GroupEventList>(`${path}/events`, { refreshMs: REFRESH_MS });
  const activity = useApi<GroupFacts>(`${path}/activity`, { refreshMs: REFRESH_MS });
  const findings = useFindings({ group });
  const [{ view }] = useQuery({ view: "" });
  const [dialog, setDialog] = useState<"reset" | "copy" | "delete-offsets" | "delete">();
  const [changes, setChanges] = useState(0);
  const detail = loaded.data;
  if (loaded.error instanceof ApiError && loaded.error.status === 404 && history.data?.items.length) {
    return (
      <>
        <PageHeader title={group} crumbs={CRUMBS} />
        <Notice tone="warning" title="This group no longer exists">
          A group ends when it is deleted, or when it has neither members nor offsets.
        </Notice>
        <LoadedFindings loaded={findings} />
        <HistoryCard loaded={history} />
      </>
    );
  }
  const close = () => setDialog(undefined);
  const onChanged = () => {
    loaded.reload();
    setChanges((count) => count + 1);
  };
  const facts = activity.error === undefined ? activity.data : undefined;
  const isWell =
    facts?.errorCount === 0 && listUnread(facts).length === 0 && findings.data?.items.every(({ severity }) => severity === "info") === true;
  const badges = detail && (
    <>
      <Badge>{TYPE_NAMES[detail.type]} group</Badge>
      <StateBadge state={detail.state} isWell={isWell} />
      <ErrorsBadge count={facts?.errorCount} />
    </>
  );
  const actions = detail && (
    <>
      {detail.allowed.reset && (
        <Button icon="refresh" onClick={() => setDialog("reset")}>
          Reset offsets
        </Button>
      )}
      {detail.allowed.copy && detail.topics.length > 0 && (
        <Button icon="copy" onClick={() => setDialog("copy")}>
          Copy offsets
        </Button>
      )}
      {detail.allowed.delete && detail.topics.length > 0 && (
        <Button icon="close" onClick={() => setDialog("delete-offsets")}>
          Delete offsets
        </Button>
      )}
      {detail.allowed.delete && (
        <Button icon="trash" onClick={() => setDialog("delete")}>
          Delete
        </Button>
      )}
    </>
  );
  const tabs = [
    { href: path, label: "Offsets", isCurrent: view !== "members" },
    { href: `${path}?view=members`, label: "Members", isCurrent: view === "members" },
  ];
  return (
    <>
      <PageHeader title={group} crumbs={CRUMBS} badges={badges} actions={actions} tabs={tabs} />
      <Await loaded={loaded}>
        {(shown) => (
          <>
            <IncompleteNotice isComplete={shown.isComplete} />
            <ApplicationLine applications={shown.applications} />
            <LoadedFindings loaded={findings} />
            <ErrorNotice error={activity.error} />
            {facts && <GroupProblems facts={facts} />}
            <Summary detail={shown} />
            {shown.idleMembers !== null && <Notice>{shown.idleMembers}</Notice>}
            {view === "members" ? (
              <>
                {facts && <SubscriptionsCard facts={facts} />}
                <MembersCard detail={shown} />
              </>
            ) : (
              <>
                <LagCauses detail={shown} findings={findings.data?.items ?? []} />
                {shown.type === "share" && <DeadLettersCard group={group} onChanged={onChanged} />}
                {shown.lag !== null && <LagCharts group={group} />}
                <PartitionsCard key={changes} detail={shown} />
              </>
            )}
            {facts && <GroupActivity facts={facts} />}
            <HistoryCard loaded={history} />
            {dialog === "reset" && <ResetDialog detail={shown} onClose={close} onChanged={onChanged} />}
            {dialog === "copy" && <CopyDialog detail={shown} onClose={close} />}
            {dialog === "delete-offsets" && <DeleteOffsetsDialog detail={shown} onClose={close} onChanged={onChanged} />}
            {dialog === "delete" && <DeleteDialog detail={shown} onClose={close} />}
          </>
        )}
      </Await>
    </>
  );
}
