/**
 * The dialog that imports the records of a file. If the import ends early, it shows which lines are stored, and can continue with the
 * others.
 */
import { useEffect, useId, useRef, useState } from "preact/hooks";
import type { Produced } from "../../../api/records/produce-schemas.ts";
import {
  ApiError,
  api,
  awaitQuota,
  Button,
  Checkbox,
  Dialog,
  ErrorNotice,
  formatCount,
  formatRanges,
  Meter,
  Notice,
  type Query,
  toast,
  useAction,
} from "../../kit/kit.ts";
import { recordsPath } from "../record-urls.ts";
import { type Answer, FileImport, type SendPiece } from "./file-import.ts";
import { type Overrides, RefusalNotice, useRefusal } from "./refusal.tsx";

const HEADERS = { "content-type": "application/x-ndjson" };

function toAnswer(error: ApiError, firstLine: number): Answer {
  const { status, code, message, field, body } = error;
  const outcomes = (body as Partial<Produced>).records;
  // The records may have been stored anyway if the request got no response, an internal server error, or an error from a proxy.
  const mayBeStored = status === 0 || status === 500 || (code === "http-error" && status > 500);
  const reword = (problem: { message: string; remedy: string }) => new ApiError(status, { code, ...problem });
  if (field === "partition")
    return { error: reword({ message, remedy: "add partitions to the topic, or turn off “Keep the partitions”" }) };
  if (status !== 413 || code === "message-too-large" || outcomes !== undefined) return { outcomes, error, mayBeStored };
  const tooLarge = `the lines from ${firstLine} on are too large for this broker's console, or for a proxy before it`;
  return { error: reword({ message: tooLarge, remedy: "import the file with weir produce --format json" }) };
}

function makeSender(topic: string, choices: Query & Overrides): SendPiece {
  return (rawBody, firstLine, dryRun, allowsSplit) =>
    api<Produced>(recordsPath(topic), {
      query: { ...choices, allow: [choices.allow, allowsSplit && "keys-split"].filter(Boolean).join(), firstLine, dryRun },
      rawBody,
      headers: HEADERS,
    }).then(
      ({ records }) => ({ outcomes: records }),
      (error: Error) => (error instanceof ApiError ? toAnswer(error, firstLine) : { error, mayBeStored: true }),
    );
}

const nameLines = (lines: ReadonlySet<number>): string =>
  `${lines.size === 1 ? "line" : "lines"} ${formatRanges([...lines].sort((left, right) => left - right))}`;

function Outcome({ work: { stored, total, nextLine, storedLater, unknown } }: { work: FileImport }) {
  if (stored === 0 && unknown.size === 0) return <Notice>Nothing was stored.</Notice>;
  const which = [stored > storedLater.size && `all before line ${nextLine}`, storedLater.size > 0 && nameLines(storedLater)].filter(
    Boolean,
  );
  return (
    <Notice tone="warning" title={`Stored ${stored.toLocaleString()} of ${formatCount(total ?? 0, "record")}`}>
      {stored > 0 && `These are stored: ${which.join(", and ")}. `}
      {unknown.size > 0 && `The broker did not confirm ${nameLines(unknown)}. If you continue, they may be stored twice.`}
    </Notice>
  );
}

interface ImportProps {
  topic: string;
  partitions: number;
  onImported: () => void;
  onClose: () => void;
}

export function ImportDialog({ topic, partitions, onImported, onClose }: ImportProps) {
  const id = useId();
  const [file, setFile] = useState<File>();
  const [keepPartitions, setKeepPartitions] = useState(true);
  const [keepTimestamps, setKeepTimestamps] = useState(true);
  const [work, setWork] = useState<FileImport>();
  const [progress, setProgress] = useState({ step: "checking", share: 0 });
  const { run, isBusy, error } = useAction();
  const stop = useRef<AbortController>(undefined);
  useEffect(() => () => stop.current?.abort(), []);
  useEffect(() => {
    if (!isBusy) return;
    const ask = (event: Event) => event.preventDefault();
    addEventListener("beforeunload", ask);
    return () => removeEventListener("beforeunload", ask);
  }, [isBusy]);
  const hasBegun = work !== undefined && work.stored + work.unknown.size > 0;
  const refusal = useRefusal();

  const importFile = async () => {
    const current = hasBegun ? work : new FileImport(file!, partitions);
    setWork(current);
    stop.current = new AbortController();
    const { signal } = stop.current;
    const send = makeSender(topic, { keepPartitions, keepTimestamps, ...refusal.takeOverrides() });
    const onProgress = (step: string, share: number) => setProgress({ step, share });
    onProgress(hasBegun ? "importing" : "checking", current.stored / (current.total ?? 1));
    const attempt = (): Promise<boolean> =>
      current.run({ send, signal, onProgress }).catch(async (failure: Error) => {
        if (refusal.show(failure)) return false;
        if (!(failure instanceof ApiError) || failure.status !== 429 || current.unknown.size > 0) throw failure;
        await awaitQuota();
        return attempt();
      });
    if (!(await attempt().finally(() => current.stored > 0 && onImported()))) return;
    toast(`Imported ${formatCount(current.stored, "record")}`);
    onClose();
  };
  const submit = (event: Event) => {
    event.preventDefault();
    void run(importFile);
  };
  const choose = (chosen: File | undefined) => {
    setFile(chosen);
    refusal.reset();
    setWork(undefined);
  };
  const checkAgain = (set: (isOn: boolean) => void) => (isOn: boolean) => {
    set(isOn);
    refusal.reset();
    setWork(undefined);
  };
  return (
    <Dialog title="Import records" onClose={onClose} onKeep={isBusy ? () => stop.current?.abort() : undefined}>
      <form class="stack" onSubmit={submit}>
        <div class="field">
          <label for={id}>File</label>
          <input id={id} type="file" class="messages-file" disabled={isBusy} onChange={(event) => choose(event.currentTarget.files?.[0])} />
          <p class="small muted">Lines of JSON, as the console, weir consume and kcat -J write them. All lines are checked first.</p>
        </div>
        <Checkbox
          label="Keep the partitions"
          hint="Otherwise the key chooses the partition."
          value={keepPartitions}
          onChange={checkAgain(setKeepPartitions)}
          disabled={isBusy || hasBegun}
        />
        <Checkbox
          label="Keep the timestamps"
          hint="Otherwise each record gets the present time."
          value={keepTimestamps}
          onChange={checkAgain(setKeepTimestamps)}
          disabled={isBusy || hasBegun}
        />
        {isBusy && (
          <div class="messages-import" role="status">
            {progress.step === "checking"
              ? "Checking the file"
              : `Stored ${work?.stored.toLocaleString()} of ${formatCount(work?.total ?? 0, "record")}`}
            <Meter share={progress.share} />
          </div>
        )}
        {work && <ErrorNotice error={error} />}
        {!isBusy && <RefusalNotice refusal={refusal} />}
        {work && !isBusy && (hasBegun || refusal.shown === undefined) && <Outcome work={work} />}
        <div class="dialog-actions">
          <Button onClick={isBusy ? () => stop.current?.abort() : onClose}>{isBusy ? "Stop" : hasBegun ? "Done" : "Cancel"}</Button>
          <Button type="submit" kind="primary" busy={isBusy} disabled={file === undefined}>
            {isBusy ? "Import" : refusal.isAllowable ? "Import anyway" : hasBegun ? "Continue" : "Import"}
          </Button>
        </div>
      </form>
    </Dialog>
  );
}
