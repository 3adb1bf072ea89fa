/** Implements `weir config`, which shows the settings of a topic, a broker or a group, and changes them without a restart. */
import { hideSecrets } from "../../base/hide-secrets.ts";
import { ignoreTrouble, invalidValue, usage } from "../../base/trouble.ts";
import { tryInTime } from "../../client/admin/ask-brokers.ts";
import { type ConfigResource, changeConfigs, readConfigs, type SettingChanges } from "../../client/admin/configs.ts";
import { findLossOfDefaults, findRecordLoss, type RecordLoss } from "../../client/admin/record-loss.ts";
import { toKafkaValue } from "../../client/admin/setting-values.ts";
import { findSettingsWithoutEffect } from "../../client/admin/settings-without-effect.ts";
import { findRetentionLoss } from "../../client/admin/table-loss.ts";
import { findZoneWarning } from "../../client/admin/topic-zones.ts";
import { SETTINGS } from "../../config/settings.ts";
import { findMistypedKey } from "../../config/sources/nearest-key.ts";
import { TOPIC_SETTINGS } from "../../config/topic-settings.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { confirm, isInteractive } from "../confirm.ts";
import { lossNotAccepted, renderJson, renderLines, renderTable } from "../output.ts";
import { parseSettings } from "../setting-arguments.ts";
import { writeLine } from "../terminal.ts";
import type { BrokerSession } from "./broker-session.ts";
import { checkRowLosses } from "./outcomes.ts";
import type { DataLossFlags } from "./subcommand-options.ts";

const RESOURCE_TYPES: Readonly<Record<string, number>> = {
  topic: ConfigResourceType.TOPIC,
  broker: ConfigResourceType.BROKER,
  group: ConfigResourceType.GROUP,
};
/** The name for all brokers on the command line. Kafka's protocol uses the empty name. */
const ALL_BROKERS = "all";

interface Resource extends ConfigResource {
  readonly kind: string;
  readonly name: string;
}

export interface ChangeRequest extends DataLossFlags {
  readonly kind: string;
  readonly name: string;
}

function findResource(kind: string, name: string): Resource {
  const resourceType = Object.hasOwn(RESOURCE_TYPES, kind) ? RESOURCE_TYPES[kind] : undefined;
  if (resourceType === undefined) throw invalidValue("<kind>", kind, "use topic, broker or group");
  return { kind, name, title: `${kind} ${name}`, resourceType, resourceName: kind === "broker" && name === ALL_BROKERS ? "" : name };
}

/**
 * Runs `weir config describe`, which prints the settings of a topic, broker or group. Without `showAll`, it omits those that have their
 * default value.
 */
export async function describeConfig(session: BrokerSession, kind: string, name: string, showAll: boolean): Promise<void> {
  const { client, output, print } = session;
  const resource = findResource(kind, name);
  const all = await client.retrying(() => readConfigs(client, resource));
  const configs = all.filter((each) => showAll || each.source !== "default");
  const rows = configs.map((each) => [each.name, each.isSensitive ? "(hidden)" : each.value, each.source]);
  await print(output === "json" ? renderJson({ kind, name, configs }) : renderTable(["key", "value", "source"], rows));
}

export async function setConfigs(session: BrokerSession, request: ChangeRequest, settings: readonly string[]): Promise<void> {
  const changes = parseSettings("setting", settings).map(([key, value]) => [key, toKafkaValue(key, value)] as const);
  return alter(session, request, changes);
}

/** Resets the settings to their defaults. */
export function unsetConfigs(session: BrokerSession, request: ChangeRequest, keys: readonly string[]): Promise<void> {
  return alter(
    session,
    request,
    keys.map((key) => [key, null]),
  );
}

async function alter(session: BrokerSession, request: ChangeRequest, changes: SettingChanges): Promise<void> {
  const { client, output, print, warn } = session;
  const { kind, name, dryRun: isDryRun, acceptDataLoss: isLossAccepted } = request;
  const resource = findResource(kind, name);
  await checkKeys(session, resource, changes);
  // The records that the new settings would delete are counted before the change, because a shorter retention can delete them immediately.
  const loss =
    kind === "topic"
      ? await findRecordLoss(client, name, changes)
      : kind === "broker"
        ? await findLossOfDefaults(client, changes)
        : undefined;
  const tableLoss = kind === "topic" ? await findRetentionLoss(client, name, changes) : undefined;
  // Have the broker validate the change before warning the user that it deletes data. If the broker rejects the change, nothing would be
  // deleted.
  if (isDryRun || (loss ?? tableLoss) !== undefined) await client.retrying(() => changeConfigs(client, resource, changes, true));
  checkRowLosses(session, [tableLoss], isDryRun || isLossAccepted);
  if (loss !== undefined) {
    const asks = !isDryRun && !isLossAccepted && isInteractive();
    warn(describeLoss(loss, kind === "topic" ? resource.title : "the topics that follow this default", isDryRun || asks));
    if (asks && !(await confirm("Make this change?"))) throw lossNotAccepted("those records are not needed");
  }
  if (!isDryRun) await client.retrying(() => changeConfigs(client, resource, changes));
  const unset = `${isDryRun ? "can go" : "is"} back to its default`;
  const lines = changes.map(([key, value]) => `${kind} ${name}: ${key} ${value === null ? unset : `= ${value}`}`);
  if (isDryRun) lines.push("nothing was changed");
  const fields = { kind, name, changed: Object.fromEntries(changes), loss, dryRun: isDryRun || undefined };
  await print(output === "json" ? renderJson(fields) : renderLines(lines));
  for (const sentence of await findSettingsWithoutEffect(client, kind, changes)) warn(sentence);
  if (kind === "broker" && changes.some(([key]) => key === "logger.level")) await warnOfLoggers(session, resource);
  const warning = kind === "topic" ? await findZoneWarning(client, changes) : undefined;
  if (warning !== undefined) writeLine(2, `warning: ${warning}`);
}

/**
 * Warns of brokers on which a change of `logger.level` has no effect yet. A level that was set with `--broker-logger` overrides it. A
 * broker that does not respond is skipped.
 */
async function warnOfLoggers({ client, warn }: BrokerSession, { resourceName }: Resource): Promise<void> {
  const nodeIds = resourceName === "" ? ((await client.listBrokers().catch(ignoreTrouble)) ?? []) : [resourceName];
  const warnOfOne = async (nodeId: number | string): Promise<void> => {
    const configs = await tryInTime(client.options.clock, readConfigs(client, findResource("broker", String(nodeId))));
    const level = configs?.find(({ name, source }) => name === "logger.level" && source === "broker logger");
    if (level === undefined) return;
    const remedy = `kafka-configs.sh --alter --broker-logger ${nodeId} --delete-config root`;
    warn(`the logger root keeps broker ${nodeId} at ${level.value} until its restart, or until "${remedy}"`);
  };
  await Promise.all(nodeIds.map(warnOfOne));
}

function describeLoss(loss: RecordLoss | "unknown", where: string, isUndecided: boolean): string {
  const will = isUndecided ? "would" : "will";
  if (loss === "unknown") return `this change can delete records of ${where}, and their number is not known`;
  const { deleted, compacted, total } = loss;
  const parts = [
    deleted > 0n && `retention ${will} delete about ${deleted} of the ${total} records of ${where}`,
    compacted > 0n && `log compaction ${will} keep only the newest record of each key, among ${compacted} records of ${where}`,
  ];
  return parts.filter(Boolean).join(", and ");
}

/**
 * Rejects a setting name that is probably mistyped, and warns of any other unknown name. The CLI checks this because the broker, like
 * Kafka, accepts any name in two cases: when a broker setting is set, and when any setting is unset.
 */
async function checkKeys({ client, warn }: BrokerSession, resource: Resource, changes: SettingChanges): Promise<void> {
  const isBroker = resource.kind === "broker";
  const known = isBroker ? [...SETTINGS.keys()] : resource.kind === "topic" ? TOPIC_SETTINGS.map(({ name }) => name) : [];
  const toPlain = (key: string): string => key.replace(/^listener\.name\.[^.]+\.(?:[^.]+\.(?=sasl\.))?/, "");
  const doubted = changes.filter(([key, value]) => (isBroker || value === null) && !known.includes(toPlain(key)));
  if (doubted.length === 0) return;
  // The CLI does not know these settings, but the broker may, because it may be a later release or Apache Kafka. So ask for its list.
  const described = (await client.retrying(() => readConfigs(client, resource))).map(({ name }) => name);
  for (const [key] of doubted.filter(([each]) => !described.includes(each))) {
    const meant = findMistypedKey(key, [...known, ...described]);
    if (meant !== undefined) throw usage(`${key} is not a setting of a ${resource.kind}`, `did you mean ${meant}?`);
    warn(`${hideSecrets(key)} is not a known setting of a ${resource.kind}`);
  }
}
