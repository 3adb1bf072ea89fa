/** Previews a dialog's change with a dry run, before the user applies it. */
import { useState } from "preact/hooks";
import { api, Button, useAction } from "../kit/kit.ts";

/**
 * A hook for a dialog that previews its change. It returns the button that POSTs `body` as a dry run, and the `answer` or `error` of that
 * request. Both become undefined when `body` changes, so editing a field requires a new dry run.
 */
export function useDryRun<Answer>(path: string, body: object, isComplete: boolean, label = "Dry run") {
  const key = JSON.stringify(body);
  const [last, setLast] = useState<{ key: string; answer?: Answer }>();
  const action = useAction();
  const run = () =>
    action.run(async () => {
      setLast({ key });
      setLast({ key, answer: await api<Answer>(path, { body }) });
    });
  const isCurrent = last?.key === key;
  const button = (
    <Button busy={action.isBusy} disabled={!isComplete} onClick={run}>
      {label}
    </Button>
  );
  return { button, answer: isCurrent ? last.answer : undefined, error: isCurrent ? action.error : undefined };
}
