/** Shows an error of the HTTP API next to the form field that the error is about. */
import { useEffect, useState } from "preact/hooks";
import { ApiError, toSentence, toVisibleText, withoutFieldPaths } from "../kit/kit.ts";

export interface FieldErrors {
  readonly at: (field: string) => string | undefined;
  /**
   * Runs `work` from a dialog's `onSubmit`. If it fails with an error about one of `fields`, that error is shown at the field, and the
   * result is false. Other errors are rethrown, so that the dialog shows them.
   */
  readonly submit: (fields: readonly string[], work: () => Promise<void>) => Promise<boolean>;
}

/** Creates the error for a field that the page itself rejects, without asking the API. */
export function invalidField(field: string, message: string): ApiError {
  return new ApiError(400, { code: "invalid-request", message, field });
}

/**
 * Returns the error text to show at a field. A lead-in such as "topic X was not created: " is removed, because the open dialog already
 * shows that.
 */
function describeAtField({ field, message, remedy }: ApiError): string {
  const plain = withoutFieldPaths(message, field);
  const own = message.startsWith(`${field}: `) ? plain.slice(plain.indexOf(": ") + 2) : message.replace(`${field}: `, "");
  const reason = own.replace(/^[^:]* (was|were) not [^:]*: /, "");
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
