/** Describes a topic setting for the HTTP API: its type, its documentation, and whether it has an effect in Weir. */
import { getTopicSetting } from "../../../config/topic-settings.ts";
import type { SettingKind } from "./topic-schemas.ts";

/**
 * Removes the HTML tags that occur in Kafka's documentation of settings. This is only for readability. It is no sanitizer, because the
 * result is shown as text.
 */
function toPlainText(html: string): string {
  return html
    .replace(/<\/?code>/g, "`")
    .replace(/<\/?(?:a|i)(?: [^>]*)?>/g, "")
    .replace(/\s*(?:<\/?(?:p|br)>\s*)+/g, "\n")
    .trim();
}

export function describeSettingKind(name: string): SettingKind {
  // An unknown setting gets a neutral description. It can come from a broker of a later release, which knows more settings.
  const { type = "string", doc = "", meaning = { acts: true, note: "" } } = getTopicSetting(name) ?? {};
  return { name, type, documentation: toPlainText(doc), hasEffect: meaning.acts, note: meaning.note };
}
