/** Shows an error of the API at the field that it names. */
import { useEffect, useState } from "preact/hooks";
import { ApiError, toSentence, toVisibleText } from "../kit/kit.ts";

export interface FieldErrors {
  readonly at: (field: string) => string | undefined;
  /** For `onSubmit` of a dialog. An error about none of `fields` is thrown on, so that the dialog shows it. */
  readonly submit: (fields: readonly string[], work: () => Promise<void>) => Promise<boolean>;
}

/** For what the page itself rejects. */
export function invalidField(field: string, message: string): ApiError {
  return new ApiError(400, { code: "invalid-request", message, field });
}

/** The open dialog already shows that nothing was changed. */
function describeAtField({ field, message, remedy }: ApiError): string {
  const reason = message.replace(`${field}: `, "").replace(/^[^:]* (was|were) not [^:]*: /, "");
  return [reason, remedy].flatMap((text) => (text ? [toSentence(toVisibleText(text))] : [])).join(" ");
}

export function useFieldErrors(): FieldErrors {
  const [error, setError] = useState<ApiError>();
  useEffect(() => document.querySelector<HTMLElement>("dialog[open] [aria-invalid]")?.focus(), [error]);
  return {
    at: (field) => (error?.field === field ? describeAtField(error) : undefined),
    async submit(fields, work) {
      setError(undefined);
      try {
        await work();
        return true;
      } catch (thrown) {
        if (!(thrown instanceof ApiError) || !fields.includes(thrown.field ?? "")) throw thrown;
        setError(thrown);
        return false;
      }
    },
  };
}
