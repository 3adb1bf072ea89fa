/**
 * Masks secrets in usage errors, which quote command-line arguments. A secret, or a part of it, can end up as a stray argument. That
 * happens if it contains a space, or if the "=" after its setting's name is missing.
 */
import { hideSecrets } from "../base/hide-secrets.ts";

const TAKES_SETTING = /^--(override|command-property|add-scram)(=|$)/;

/**
 * Returns the error `message` with possible secrets masked. These are the secrets in URLs, the value of an unknown option, and the
 * arguments in `args` that directly follow a secret setting. For example, after `--override ssl.key.password=my pass`, the word "pass" is
 * masked.
 */
export function hideSecretArguments(message: string, args: readonly string[]): string {
  const stray: string[] = [];
  let state: "elsewhere" | "before-setting" | "after-secret" = "elsewhere";
  const isSecret = (text: string): boolean => hideSecrets(`${text}=`) !== `${text}=`;
  for (const word of args) {
    if (TAKES_SETTING.test(word)) state = !word.includes("=") ? "before-setting" : isSecret(word) ? "after-secret" : "elsewhere";
    else if (state === "before-setting") state = isSecret(word) ? "after-secret" : "elsewhere";
    else if (word.startsWith("--")) state = "elsewhere";
    else if (state === "after-secret" && word !== "") stray.push(word);
  }
  const patterns = stray.map((word) => new RegExp(`(?<=[\\s'])${word.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")}(?=[,.:;'])`, "g"));
  const shown = patterns.reduce(
    (text, pattern) => text.replace(pattern, "[hidden]"),
    message.replace(/(unknown option '[^'=]*=).*'/s, "$1[hidden]'"),
  );
  return args.filter((word) => /^\w+:\/\//.test(word)).reduce((text, url) => text.replaceAll(url, () => hideSecrets(url)), shown);
}
