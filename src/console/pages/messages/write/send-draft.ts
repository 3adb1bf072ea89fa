/**
 * Produces the record that the user has entered in a dialog. An error is shown beside the field that caused it. If the broker refuses the
 * record, the user can say that it is meant, and submit again.
 */
import { useState } from "preact/hooks";
import type { Produced } from "../../../api/records/produce-schemas.ts";
import { ApiError, api, formatInteger, type Query, toast, toSentence } from "../../kit/kit.ts";
import { recordsPath } from "../record-urls.ts";
import { DraftError, type toRequest } from "./record-draft.ts";
import { useRefusal } from "./refusal.tsx";

/** For a request that got no response from a broker. */
const UNCONFIRMED = {
  code: "outcome-unknown",
  message: "the broker has not responded, so the record may be stored",
  remedy: "look for it in the topic before you send it again",
};

function toMistake(error: unknown, topic: string): DraftError | undefined {
  if (!(error instanceof ApiError)) return error instanceof DraftError ? error : undefined;
  if (error.field !== undefined) return new DraftError(error.field, error.message.replace(/^record 1: | of record 1\b/, ""));
  if (error.code === "topic-authorization-failed") return new DraftError("topic", `you may not write to ${topic}`);
  return error.code === "unknown-topic-or-partition" ? new DraftError("topic", `there is no topic ${topic}`) : undefined;
}

/**
 * A hook that produces a dialog's record. The returned `send` resolves to true if the record was stored. It resolves to false if the record
 * was refused, or if there is an error in one of the input `fields`. It throws for other failures.
 */
export function useSend(fields: readonly string[]) {
  const [mistake, setMistake] = useState<DraftError>();
  const refusal = useRefusal();
  const send = async (topic: string, choices: Query, build: () => ReturnType<typeof toRequest>): Promise<boolean> => {
    setMistake(undefined);
    try {
      const { query, line } = build();
      const all = { ...query, ...choices, ...refusal.takeOverrides(`${topic} ${choices.partition} ${line}`) };
      const options = { query: all, rawBody: line, headers: { "content-type": "application/x-ndjson" } };
      const [stored] = (await api<Produced>(recordsPath(topic), options)).records;
      toast(`Stored in ${topic}, partition ${stored?.partition}, at offset ${formatInteger(stored?.offset)}`);
      return true;
    } catch (error) {
      if (refusal.show(error)) return false;
      if (error instanceof ApiError && ["unreachable", "http-error"].includes(error.code) && (error.status === 0 || error.status >= 500))
        throw new ApiError(error.status, UNCONFIRMED);
      const found = toMistake(error, topic);
      if (found === undefined || !fields.includes(found.field)) throw error;
      setMistake(found);
      requestAnimationFrame(() => document.querySelector<HTMLElement>("dialog [aria-invalid]")?.focus());
      return false;
    }
  };
  return { send, refusal, errorOf: (field: string) => (mistake?.field === field ? toSentence(mistake.message) : undefined) };
}
