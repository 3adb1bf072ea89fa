/** Warns of settings that Weir accepts like Kafka, but does not act on. */
import { ignoreTrouble } from "../../base/trouble.ts";
import { SETTINGS } from "../../config/settings.ts";
import { TOPIC_SETTINGS } from "../../config/topic-settings.ts";
import { FORMAT_CALL } from "../../protocol/broker-report.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";

type Changes = readonly (readonly [string, string | null | undefined])[];

/**
 * Returns a warning for each changed setting that has no effect in Weir. There are none if the server is Apache Kafka, which does use these
 * settings.
 */
export async function findSettingsWithoutEffect(client: KafkaClient, kind: string, changes: Changes): Promise<readonly string[]> {
  const warnings = changes.flatMap(([name, value]) => {
    const note = typeof value === "string" ? findNote(kind, name) : undefined;
    return note === undefined ? [] : [`${name} has no effect in Weir. ${note}`.trim()];
  });
  // A failure to identify the server is ignored, because the settings are already changed.
  return warnings.length > 0 && (await isWeir(client).catch(ignoreTrouble)) === true ? warnings : [];
}

/** Returns the explanation for a setting that has no effect in Weir. Returns undefined if the setting has an effect, or is unknown. */
function findNote(kind: string, name: string): string | undefined {
  if (kind === "topic") {
    const meaning = TOPIC_SETTINGS.find((each) => each.name === name)?.meaning;
    return meaning?.acts === false ? meaning.note : undefined;
  }
  const setting = kind === "broker" ? SETTINGS.get(name) : undefined;
  return setting === undefined || setting.meaning === "used" ? undefined : setting.note;
}

async function isWeir(client: KafkaClient): Promise<boolean> {
  return (await askBroker(await client.any(), FORMAT_CALL, null)) !== undefined;
}
