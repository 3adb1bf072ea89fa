/**
 * Shows two causes of a consumer group's lag: an open transaction that blocks the group, and records that were deleted before the group
 * read them. Other causes appear in the Findings card of the same page.
 */
import type { Finding } from "../../api/clients/client-schemas.ts";
import type { GroupDetail, GroupPartition, OpenTransaction } from "../../api/groups/group-schemas.ts";
import { ApplicationLinks } from "../clients/application-links.tsx";
import { Button, Card, Command, Dialog, Facts, formatCount, formatInteger, Notice, UNKNOWN, UserText } from "../kit/kit.ts";
import { recordUrl } from "../messages/record-urls.ts";
import { formatLagTime, TopicLink } from "./group-parts.tsx";

const NO_TIMEOUTS: Readonly<Record<OpenTransaction["state"], string>> = {
  ongoing: "Never",
  hanging: "Never",
  ending: "It is ending",
  copied: "At the source",
  unknown: "Not known",
};

function TransactionFacts({ open }: { open: OpenTransaction }) {
  const { topic, partition, state, transactionalId, timesOutInMs, applications } = open;
  const isHidden = transactionalId === null && (state === "ongoing" || state === "ending");
  const missingId = isHidden ? "You may not describe it" : "Not known";
  const timeout = timesOutInMs === null ? NO_TIMEOUTS[isHidden ? "unknown" : state] : `In ${formatLagTime(timesOutInMs)}`;
  const command = state === "hanging" ? open.command : null;
  const place = (
    <>
      <TopicLink topic={topic} />, partition {partition}
    </>
  );
  return (
    <div class="stack">
      <Facts
        items={[
          ["Application", applications.length === 0 ? "Not known" : <ApplicationLinks applications={applications} />],
          ["Transactional id", transactionalId === null ? missingId : <UserText text={transactionalId} mono />],
          ["Producer id", open.producerId ?? UNKNOWN],
          ["Topic", place],
          ["First offset", formatInteger(open.firstOffset)],
          ["Open for", formatLagTime(open.ageMs)],
          ["Times out", timeout],
        ]}
      />
      <p>
        {open.remedy}
        {command !== null && " To abort it, run:"}
      </p>
      {command !== null && <Command text={command} />}
    </div>
  );
}

const describeWait = ({ waiting }: OpenTransaction): string =>
  `Consumers with read_committed receive nothing more until it ends. It holds back ${formatCount(waiting, "record")}.`;

export function LagCauses({
  detail: { transaction, heldPartitions, deleted },
  findings,
}: {
  detail: GroupDetail;
  findings: readonly Finding[];
}) {
  const others = heldPartitions > 1 ? ` ${formatCount(heldPartitions - 1, "other partition is", "other partitions are")} held too.` : "";
  return (
    <>
      {deleted !== "0" && !findings.some(({ code }) => code === "group-records-deleted") && (
        <Notice title={`${formatCount(deleted, "record was", "records were")} deleted before this group had read them`}>
          Keep the records of its topics for longer, or let the group read faster.
        </Notice>
      )}
      {transaction !== null && (
        <Card title="An open transaction holds this group" description={describeWait(transaction) + others}>
          <TransactionFacts open={transaction} />
        </Card>
      )}
    </>
  );
}

export function TransactionDialog({ open, onClose }: { open: OpenTransaction; onClose: () => void }) {
  return (
    <Dialog title="Open transaction" onClose={onClose}>
      <p>{describeWait(open)}</p>
      <TransactionFacts open={open} />
    </Dialog>
  );
}

export function HeldBy({ row, onShow }: { row: GroupPartition; onShow: (open: OpenTransaction) => void }) {
  const { topic, partition, offset, lag, lagMs, next, transaction } = row;
  if (transaction !== null) {
    return (
      <Button small onClick={() => onShow(transaction)}>
        Transaction
      </Button>
    );
  }
  if (offset === null) return <span class="muted">No commit yet</span>;
  if (lag === "0") return <span class="muted">{UNKNOWN}</span>;
  if (next !== null) return <a href={recordUrl(topic, { partition, offset: next })}>Record {formatInteger(next)}</a>;
  return <span class="muted">{lagMs === 0 ? "Nothing to read" : UNKNOWN}</span>;
}
