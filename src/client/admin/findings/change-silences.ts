/**
 * Reads and changes the broker setting `findings.silenced`. It lists the kinds of problem (findings) that are not to be reported for
 * certain consumer groups or applications. Each function rejects with an operational error (`Trouble`) if it fails.
 */
import { mistake } from "../../../base/trouble.ts";
import { findSilenceError, SILENCED, type Silence, tryReadSilence, writeSilence } from "../../../config/findings/silences.ts";
import { splitList } from "../../../config/values.ts";
import { ConfigResourceType } from "../../../protocol/config-resource.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { unsupported } from "../brokers.ts";
import { changeConfigs, changeListConfig, readConfigs } from "../configs.ts";

const ALL_BROKERS = { title: "the cluster", resourceType: ConfigResourceType.BROKER, resourceName: "" };

/**
 * Reads `findings.silenced` from one broker and not from the cluster defaults, so that the entries of its configuration file are included.
 */
async function readEntries(kafka: KafkaClient): Promise<readonly string[]> {
  const configs = await kafka.retrying(async () => {
    const [nodeId] = await kafka.listBrokers();
    return readConfigs(kafka, { ...ALL_BROKERS, resourceName: String(nodeId) });
  });
  const value = configs.find(({ name }) => name === SILENCED)?.value;
  if (typeof value === "string") return splitList(value);
  // The setting can be missing for two reasons: the server is not Weir, or the user is a member of a tenant and sees only a few settings.
  // In the second case, this dry run of an empty change throws the fitting permission error.
  await kafka.retrying(() => changeConfigs(kafka, ALL_BROKERS, [], true));
  throw unsupported("silence findings");
}

export async function readSilences(kafka: KafkaClient): Promise<Silence[]> {
  return (await readEntries(kafka)).flatMap((entry) => tryReadSilence(entry) ?? []);
}

/** Adds an entry to `findings.silenced`, so that this kind of problem is no longer reported. It does nothing if the entry exists. */
export async function addSilence(kafka: KafkaClient, silence: Silence): Promise<void> {
  const error = findSilenceError(silence);
  if (error !== undefined) throw mistake("invalid-silence", "nothing was silenced", error);
  if ((await findEntries(kafka, silence)).length > 0) return;
  await kafka.retrying(() => changeListConfig(kafka, ALL_BROKERS, SILENCED, "APPEND", [writeSilence(silence)]));
}

/** Removes an entry from `findings.silenced`, so that this kind of problem is reported again. Returns false if there was no such entry. */
export async function removeSilence(kafka: KafkaClient, silence: Silence): Promise<boolean> {
  const entries = await findEntries(kafka, silence);
  if (entries.length > 0) await kafka.retrying(() => changeListConfig(kafka, ALL_BROKERS, SILENCED, "SUBTRACT", entries));
  return entries.length > 0;
}

/**
 * Returns the entries of the setting `findings.silenced` that are equivalent to `wanted`. They are compared after parsing, because a
 * handwritten entry may escape fewer characters than `writeSilence` does.
 */
async function findEntries(kafka: KafkaClient, wanted: Silence): Promise<string[]> {
  return (await readEntries(kafka)).filter((entry) => {
    const silence = tryReadSilence(entry);
    return silence !== undefined && writeSilence(silence) === writeSilence(wanted);
  });
}
