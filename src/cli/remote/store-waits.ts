/** Tells the user why a request gets no response, if a broker reports trouble with the object store. A change waits for it, and does not fail. */
import type { Clock } from "../../base/clock.ts";

/** Gives what the brokers report. It does not reject. */
export type ReadProblems = () => Promise<readonly { readonly broker: number; readonly text: string }[]>;

const ASK_EVERY_MS = 1_500;

/** The result is called for each request, and its own result is disposed at the response. It warns at most once. */
export function watchStoreWaits(
  clock: Pick<Clock, "schedule">,
  readProblems: ReadProblems,
  warn: (text: string) => void,
): () => Disposable {
  let [isAsking, hasWarned] = [false, false];
  return () => {
    let isPending = true;
    const ask = async (): Promise<void> => {
      if (hasWarned) return;
      timer = clock.schedule(ASK_EVERY_MS, () => void ask());
      if (isAsking) return;
      isAsking = true;
      const found = (await readProblems()).find(({ text }) => /object[ .]store/.test(text));
      isAsking = false;
      if (found === undefined || !isPending) return;
      hasWarned = true;
      const page = found.text.includes(" is full") ? ' Even a deletion needs free space. See "A full bucket" in docs/failures.md.' : "";
      warn(
        `still waiting, and broker ${found.broker} reports: ${found.text}. A change can take effect after this command has ended.${page}`,
      );
    };
    let timer = clock.schedule(ASK_EVERY_MS, () => void ask());
    return {
      [Symbol.dispose]() {
        isPending = false;
        timer.cancel();
      },
    };
  };
}
