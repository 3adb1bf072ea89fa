/**
 * The console's card for the dead letters of a share group, and the dialog that sends them back to their source topics. The dialog repeats
 * its request until all are sent, because each request sends a limited number.
 */
import { useEffect, useRef, useState } from "preact/hooks";
import type { DeadLetters, LetterStep } from "../../api/groups/change-schemas.ts";
import {
  ApiError,
  Await,
  api,
  awaitQuota,
  Button,
  Card,
  Dialog,
  ErrorNotice,
  Facts,
  formatCount,
  formatInteger,
  groupUrl,
  LinkButton,
  Meter,
  Notice,
  topicUrl,
  toSentence,
  UserText,
  useAction,
  useApi,
  useLoad,
} from "../kit/kit.ts";
import { REFRESH_MS, TopicLink } from "./group-parts.tsx";

const sum = (steps: readonly LetterStep[], count: (step: LetterStep) => number): number =>
  steps.reduce((total, step) => total + count(step), 0);
const countSent = ({ sent }: LetterStep): number => sent.reduce((total, { letters }) => total + letters, 0);
const countPassed = (step: LetterStep): number => countSent(step) + step.skipped.foreign + step.skipped.gone + step.skipped.repeated;

async function retryAfterQuota(error: unknown): Promise<undefined> {
  if (!(error instanceof ApiError) || error.status !== 429) throw error;
  await awaitQuota();
}

function Outcome({ steps }: { steps: readonly LetterStep[] }) {
  const byTopic = new Map<string, number>();
  for (const { topic, letters } of steps.flatMap(({ sent }) => sent)) byTopic.set(topic, (byTopic.get(topic) ?? 0) + letters);
  const counts: (readonly [string, number])[] = [
    ...[...byTopic].map(([topic, letters]) => [`To ${topic}`, letters] as const),
    ["Without their headers", sum(steps, (step) => step.withoutHeaders)],
    ["Skipped: record is gone", sum(steps, (step) => step.skipped.gone)],
    ["Skipped: not of this group", sum(steps, (step) => step.skipped.foreign)],
    ["Skipped: written twice", sum(steps, (step) => step.skipped.repeated)],
  ];
  return <Facts items={counts.filter(([, count]) => count > 0).map(([name, count]) => [name, formatCount(count, "letter")])} />;
}

function DryRun({ plan }: { plan: LetterStep }) {
  return (
    <>
      <p>
        This was a dry run, and nothing was sent yet.
        {plan.remaining !== "0" &&
          ` It has read the first ${formatCount(countPassed(plan), "letter")}, and ${formatInteger(plan.remaining)} more follow.`}
      </p>
      <Outcome steps={[plan]} />
      <Notice tone="warning" title="Every group of the source topic receives these records again">
        They are appended to their partitions as new records. The letters stay in their topic, and are not offered here again.
      </Notice>
    </>
  );
}

function Progress({ plan, steps, isBusy }: { plan: LetterStep; steps: readonly LetterStep[]; isBusy: boolean }) {
  const total = countPassed(plan) + Number(plan.remaining);
  const remaining = steps.at(-1)?.remaining ?? String(total);
  const sent = formatCount(sum(steps, countSent), "letter");
  return (
    <>
      <p role="status" class="strong">
        {remaining === "0"
          ? `Done: ${sent} sent back`
          : `${isBusy ? "Sending" : "Paused"}: ${sent} sent, ${formatInteger(remaining)} to go`}
      </p>
      <Meter share={1 - Number(remaining) / total} tone={remaining === "0" ? "ok" : "info"} />
      <Outcome steps={steps} />
    </>
  );
}

function ReturnDialog({ group, onClose, onChanged }: { group: string; onClose: () => void; onChanged: () => void }) {
  const path = `${groupUrl(group)}/dead-letters/return`;
  const planned = useLoad((signal) => api<LetterStep>(path, { body: { dryRun: true }, signal }), [path]);
  const [steps, setSteps] = useState<readonly LetterStep[]>();
  const action = useAction();
  const isClosed = useRef(false);
  useEffect(
    () => () => {
      isClosed.current = true;
    },
    [],
  );
  const send = async ({ until }: LetterStep) => {
    setSteps((old) => old ?? []);
    for (let remaining = ""; remaining !== "0" && !isClosed.current;) {
      const step = await api<LetterStep>(path, { body: { dryRun: false, until } }).catch(retryAfterQuota);
      if (step === undefined) continue;
      setSteps((old = []) => [...old, step]);
      remaining = step.remaining;
    }
  };
  const isDone = steps?.at(-1)?.remaining === "0";
  return (
    <Dialog title="Send dead letters back" onClose={onClose}>
      <Await loaded={planned}>
        {(plan) => (
          <>
            {steps === undefined ? <DryRun plan={plan} /> : <Progress plan={plan} steps={steps} isBusy={action.isBusy} />}
            <ErrorNotice error={action.error} />
            <div class="dialog-actions">
              {!isDone && <Button onClick={onClose}>{action.isBusy ? "Stop after this step" : "Cancel"}</Button>}
              <Button
                kind="primary"
                busy={action.isBusy}
                disabled={plan.until.length === 0}
                onClick={isDone ? onClose : () => action.run(() => send(plan)).then(onChanged)}
              >
                {isDone ? "Done" : steps === undefined || action.isBusy ? "Send them back" : "Continue"}
              </Button>
            </div>
          </>
        )}
      </Await>
    </Dialog>
  );
}

/** The card for a share group's dead letters. It renders nothing if the group has no dead-letter topic. */
export function DeadLettersCard({ group, onChanged }: { group: string; onChanged: () => void }) {
  const path = `${groupUrl(group)}/dead-letters`;
  const [refreshMs, setRefreshMs] = useState<number | undefined>(REFRESH_MS);
  const { data, error, reload } = useApi<DeadLetters>(path, refreshMs === undefined ? {} : { refreshMs });
  const [isOpen, setOpen] = useState(false);
  const isRefused = error instanceof ApiError && error.status === 403;
  // The card stops refreshing after status 403, because each denied request adds a line to the audit log.
  useEffect(() => {
    if (isRefused) setRefreshMs(undefined);
  }, [isRefused]);
  if (data === undefined && error !== undefined) {
    return (
      <Notice tone={isRefused ? "neutral" : "warning"} title="Dead letters cannot be shown">
        <UserText text={toSentence(error.message)} />
      </Notice>
    );
  }
  if (data === undefined || data.topic === null) return null;
  const changed = () => {
    reload();
    onChanged();
  };
  const actions = (
    <>
      {data.allowed.read && <LinkButton href={`${topicUrl(data.topic)}/messages`}>Read them</LinkButton>}
      {data.allowed.sendBack && (
        <Button kind="primary" icon="send" disabled={data.waiting === "0"} onClick={() => setOpen(true)}>
          Send back
        </Button>
      )}
    </>
  );
  return (
    <Card title="Dead letters" description="Records that were rejected, or delivered too often." actions={actions}>
      <p>
        <span class="strong">{data.waiting === "0" ? "No letter waits" : formatCount(data.waiting, "letter waits", "letters wait")}</span>{" "}
        in <TopicLink topic={data.topic} />.
      </p>
      {isOpen && <ReturnDialog group={group} onClose={() => setOpen(false)} onChanged={changed} />}
    </Card>
  );
}
