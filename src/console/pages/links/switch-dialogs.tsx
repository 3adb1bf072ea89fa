/**
 * The dialogs that promote, fail over and delete a cluster link. Promotion and failover both turn the link's copies into ordinary topics.
 * Their dialogs show a dry run first, and then the result.
 */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { LinkDetail, SwitchedTopic, SwitchResult } from "../../api/links/link-schemas.ts";
import {
  api,
  Badge,
  Button,
  Checkbox,
  type Column,
  ConfirmDialog,
  Dialog,
  ErrorNotice,
  FormDialog,
  formatCount,
  formatInteger,
  linkUrl,
  Notice,
  TextField,
  toast,
  UserText,
  useNavigate,
} from "../kit/kit.ts";
import { formatSeconds, isCopy, PagedTopics, ProblemText, splitPatterns } from "./link-parts.tsx";
import { useDryRun } from "./use-dry-run.tsx";

interface SwitchProps {
  link: LinkDetail;
  onDone: () => void;
  onClose: () => void;
}

const OUTCOMES = {
  refused: ["danger", "Rejected"],
  planned: ["info", "Ready"],
  done: ["ok", "Done"],
  unchanged: ["neutral", "Switched before"],
} as const;
const RANKS = Object.keys(OUTCOMES);

const withOutcome = (result: SwitchResult | undefined, wanted: SwitchedTopic["outcome"]) =>
  result?.topics.filter(({ outcome }) => outcome === wanted) ?? [];

const COLUMNS: readonly Column<SwitchedTopic>[] = [
  { title: "Topic", cell: ({ topic }) => <UserText text={topic} /> },
  { title: "Result", cell: ({ outcome }) => <Badge tone={OUTCOMES[outcome][0]}>{OUTCOMES[outcome][1]}</Badge> },
];
const REASON: Column<SwitchedTopic> = { title: "Reason", cell: ({ problem }) => problem && <ProblemText problem={problem} hideTopic /> };
const LOSS_COLUMNS: readonly Column<SwitchedTopic>[] = [
  ...COLUMNS,
  { title: "Loss window", numeric: true, cell: (row) => formatSeconds(row.lossSeconds) },
  { title: "Known to be lost", numeric: true, wide: true, cell: (row) => formatInteger(row.lostRecords) },
];

function Promoted({ result }: { result: SwitchResult }) {
  const rows = result.topics.toSorted((left, right) => RANKS.indexOf(left.outcome) - RANKS.indexOf(right.outcome));
  const [refused, planned, done] = (["refused", "planned", "done"] as const).map((outcome) => withOutcome(result, outcome).length);
  return (
    <>
      <Notice tone={refused ? "warning" : "ok"}>
        {done ? `Promoted ${formatCount(done, "topic")}.` : `${formatCount(planned ?? 0, "topic")} can be promoted.`}
        {refused ? ` ${formatCount(refused, "topic is", "topics are")} rejected.` : ""}
      </Notice>
      <PagedTopics label="Results" columns={refused ? [...COLUMNS, REASON] : COLUMNS} rows={rows} />
    </>
  );
}

/** Returns the key by which topics are sorted by their loss in a failover. An unknown loss counts as the largest. */
const lossOf = ({ outcome, lossSeconds }: SwitchedTopic): number => (outcome === "unchanged" ? -1 : (lossSeconds ?? Number.MAX_VALUE));

function Loss({ result }: { result: SwitchResult }) {
  const rows = result.topics.toSorted((left, right) => lossOf(right) - lossOf(left));
  const [worst] = rows;
  if (worst === undefined || worst.outcome === "unchanged") return <Notice>These topics are no longer copies.</Notice>;
  const known = rows.reduce((sum, { lostRecords }) => sum + BigInt(lostRecords ?? 0), 0n);
  const isCounted = rows.every(({ outcome, lostRecords }) => outcome === "unchanged" || lostRecords !== null);
  const title =
    worst.lossSeconds === null
      ? "The loss is not known, and can be most of a topic"
      : `Records of the last ${formatSeconds(worst.lossSeconds)} can be lost`;
  return (
    <>
      <Notice tone="danger" title={title}>
        {isCounted
          ? `When the source last responded, it had ${formatCount(String(known), "record")} that the copies lack. What it has received since is lost too.`
          : "For some topics, this cluster does not know how many records the source has. All that were not copied are lost."}
      </Notice>
      <PagedTopics label="Loss" columns={LOSS_COLUMNS} rows={rows} />
    </>
  );
}

function ChoiceField({ value, onChange }: { value: string; onChange: (value: string) => void }) {
  return (
    <TextField label="Topics" value={value} onChange={onChange} mono required hint="Names or patterns. * chooses all topics of the link." />
  );
}

function ResultDialog({ title, onClose, children }: { title: string; onClose: () => void; children: ComponentChildren }) {
  return (
    <Dialog wide title={title} onClose={onClose}>
      {children}
      <div class="dialog-actions">
        <Button kind="primary" onClick={onClose}>
          Done
        </Button>
      </div>
    </Dialog>
  );
}

export function PromoteDialog({ link, onDone, onClose }: SwitchProps) {
  const [patterns, setPatterns] = useState("*");
  const [force, setForce] = useState(false);
  const [result, setResult] = useState<SwitchResult>();
  const [path, request] = [`${linkUrl(link.name)}/promote`, { topics: splitPatterns(patterns), force }];
  const { button: check, ...dryRun } = useDryRun<SwitchResult>(path, { ...request, dryRun: true }, request.topics.length > 0);
  const title = `Promote topics of ${link.name}`;
  if (result !== undefined) {
    return (
      <ResultDialog title={title} onClose={onClose}>
        <Promoted result={result} />
      </ResultDialog>
    );
  }
  const promote = async () => {
    setResult(await api<SwitchResult>(path, { body: { ...request, dryRun: false } }));
    onDone();
    return false;
  };

  const canSubmit = withOutcome(dryRun.answer, "planned").length > 0;
  return (
    <FormDialog wide title={title} submitLabel="Promote" actions={check} canSubmit={canSubmit} onSubmit={promote} onClose={onClose}>
      <p>
        The copies become ordinary topics, and no record is lost. Producers wait for a moment. Later writes at the source are not copied.
      </p>
      <ChoiceField value={patterns} onChange={setPatterns} />
      <Checkbox
        label="Also topics that clients still use at the source (--force)"
        value={force}
        onChange={setForce}
        hint="Those clients are left behind. What they write there never arrives here."
      />
      <ErrorNotice error={dryRun.error} />
      {dryRun.answer ? (
        <Promoted result={dryRun.answer} />
      ) : (
        <p class="muted">A dry run comes first. It can take some seconds, and changes nothing.</p>
      )}
    </FormDialog>
  );
}

export function FailoverDialog({ link, onDone, onClose }: SwitchProps) {
  const [patterns, setPatterns] = useState("*");
  const [typed, setTyped] = useState("");
  const [result, setResult] = useState<SwitchResult>();
  const [path, topics] = [`${linkUrl(link.name)}/failover`, splitPatterns(patterns)];
  const { button: check, ...dryRun } = useDryRun<SwitchResult>(path, { topics, acceptDataLoss: false }, topics.length > 0, "Show the loss");
  const title = `Fail over from ${link.name}`;
  if (result !== undefined) {
    return (
      <ResultDialog title={title} onClose={onClose}>
        <Notice tone="ok" title={`Failed over ${formatCount(withOutcome(result, "done").length, "topic")}`}>
          Restart the clients with the address of this cluster. Stop those that can still reach the source.
        </Notice>
        <Loss result={result} />
      </ResultDialog>
    );
  }
  const failOver = async () => {
    setResult(await api<SwitchResult>(path, { body: { topics, acceptDataLoss: true } }));
    onDone();
    return false;
  };

  const isShown = withOutcome(dryRun.answer, "planned").length > 0;
  const canSubmit = isShown && typed === link.name;
  return (
    <FormDialog
      wide
      danger
      title={title}
      submitLabel="Fail over"
      actions={check}
      canSubmit={canSubmit}
      onSubmit={failOver}
      onClose={onClose}
    >
      <p>
        The copies become ordinary topics without contacting the source. Records that were not copied are lost, and open transactions are
        aborted. If the source still responds, promote instead.
      </p>
      <ChoiceField value={patterns} onChange={setPatterns} />
      <ErrorNotice error={dryRun.error} />
      {dryRun.answer && <Loss result={dryRun.answer} />}
      {isShown && <TextField label={`Type ${link.name} to confirm`} value={typed} onChange={setTyped} mono />}
    </FormDialog>
  );
}

export function DeleteLinkDialog({ link, onClose }: Pick<SwitchProps, "link" | "onClose">) {
  const navigate = useNavigate();
  const [deleteTopics, setDeleteTopics] = useState(false);
  const copies = link.topicStates.reduce((sum, { state, count }) => sum + (isCopy(state) ? count : 0), 0);
  const remove = async () => {
    await api(linkUrl(link.name), { method: "DELETE", query: { deleteTopics } });
    toast(`Deleted the link ${link.name}`);
    navigate("/links");
  };
  return (
    <ConfirmDialog
      title={`Delete the link ${link.name}`}
      confirmLabel="Delete link"
      typeToConfirm={link.name}
      onConfirm={remove}
      onClose={onClose}
    >
      <p>Promoted and failed-over topics stay, and so do copied ACLs and quotas. Nothing warns any more of clients that use the source.</p>
      {(copies > 0 || deleteTopics) && (
        <Checkbox
          label="Delete the copies with their records"
          value={deleteTopics}
          onChange={setDeleteTopics}
          hint={`You see ${formatCount(copies, "copy", "copies")}. A link that has copies cannot be deleted without them. The source keeps its topics.`}
        />
      )}
    </ConfirmDialog>
  );
}
