/**
 * Serves the `weir table` commands, which manage the Iceberg tables of topics. A table's state needs DESCRIBE on its topic, and anything
 * that reveals records needs READ. A drop destroys rows that the topic may no longer have, so it needs the permission to delete the topic.
 */

import { filterInSlices } from "../../base/collections/in-slices.ts";
import { keepTrouble, type Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { readAuthorizerSettings } from "../../config/security/authorizer-settings.ts";
import { readConsoleAccess } from "../../config/security/console-access.ts";
import type { OutsideCatalogConfig } from "../../config/table-config.ts";
import { readTableMode } from "../../config/tables/topic-table.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import type { ConfigSource } from "../../metadata/maps/metadata-map.ts";
import { TABLE_BINDINGS } from "../../metadata/maps/table-bindings.ts";
import { holdsTableRows } from "../../metadata/undelete/kept-tables.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type CatalogLogin,
  DROP_TABLE_CALL,
  type DropAnswer,
  type DropRequest,
  RESUME_TABLE_CALL,
  type ResumeAnswer,
  TABLES_CALL,
  type TableReading,
  type TablesAnswer,
  type TablesRequest,
} from "../../protocol/tables/table-calls.ts";
import { RESUMABLE_CODES, type TableFields, type TableProblem } from "../../protocol/tables/table-report.ts";
import { CREDENTIALS } from "../../security/credential-store.ts";
import { logAction } from "../audit.ts";
import type { RequestContext } from "../handler.ts";
import { DESCRIBE_UNSHARED, isAllowed, isAllowedOnCluster, PERMISSIONS, READ_TABLE, refusalOf } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { listNewestFirst } from "../topics/topic-undelete.ts";
import { getVisibility, type OwnService, startReport } from "./own-service.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "config" | "logger" | "metadata" | "tables">;

export const TABLES_SERVICE: OwnService<Services, TablesRequest, TablesAnswer> = {
  call: TABLES_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, { topics, hasDetail, isForHealth }, context) {
    const { metadata, tables } = services;
    // The broker first catches up with the metadata log only if the request names topics, because that client may just have changed them at
    // another broker. A request for all tables skips this, because the console's overview sends one every few seconds.
    if (topics !== null) await metadata.readOn();
    const { image } = metadata;
    const isVisible = getVisibility(services, context, DESCRIBE_UNSHARED);
    const asked = topics === null ? image.topics() : topics.flatMap((name) => image.getTopic(name) ?? []);
    const wanted = await filterInSlices(startReport(services), asked, (topic) => !isForHealth || isOn(topic));
    const found = await tables.list(wanted, isVisible, hasDetail).catch(keepTrouble);
    if ("code" in found) return { code: ErrorCodes.KAFKA_STORAGE_ERROR, message: found.message };
    const shown = found
      .filter(({ state, gaps }) => !isForHealth || state !== "current" || gaps.length > 0)
      .map((table) => (isAllowed(services, context, READ_TABLE, table.topic, true) ? table : hideRecords(table)));
    return {
      tables: shown.sort((left, right) => (left.topic < right.topic ? -1 : 1)),
      obstacle: null,
      door: tables.describeEndpoint(),
      reading:
        hasDetail && shown.length > 0 ? describeReading(services.config, services.metadata.image, context.connection.principal) : null,
    };
  },
};

const isOn = ({ configs }: TopicView): boolean => readTableMode(configs) !== undefined;

function hideRecords(table: TableFields): TableFields {
  return { ...table, detail: table.detail && { ...table.detail, location: null, lastError: null, columns: [], warnings: [] } };
}

export const DROP_TABLE_SERVICE: OwnService<Services, DropRequest, DropAnswer> = {
  call: DROP_TABLE_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, { topic: name, isDryRun }, context) {
    const { metadata, tables, config } = services;
    const permissions = PERMISSIONS[20];
    const mayDelete = isAllowedOnCluster(services, context, permissions.any, true) || isAllowed(services, context, permissions.topic, name);
    if (!mayDelete) return refusalOf(permissions.topic);
    await metadata.readOn();
    const { image } = metadata;
    const live = image.getTopic(name);
    // A deleted topic's table is dropped only if no live topic of that name has one, and only if the table would otherwise stay for good.
    const hasOwn = live !== undefined && (isOn(live) || TABLE_BINDINGS.getText(image, live.topicId) !== undefined);
    const held = hasOwn ? [] : listNewestFirst(image, (each) => each.name === name && holdsTableRows(image, each));
    if (held.length > 1) return { problem: SEVERAL_TABLES };
    const [deleted] = held;
    const topic = deleted ?? live;
    if (topic === undefined) return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: null };
    const stored = (await tables.drop(topic, isDryRun).catch(keepTrouble)) ?? NO_TABLE;
    if (!isDryRun) audit(services, context, name, "code" in stored ? stored.code : "NONE");
    if ("code" in stored) return { problem: toProblem(stored) };
    const table = `${config.table.namespace}.${stored.name}`;
    const isRebuilt = deleted === undefined && isOn(topic);
    const partitions = deleted?.partitions ?? listPartitions(image, topic);
    const losses = { ...findLosses(partitions, stored.mode), ...(stored.mayLackSchemas && { mayLackSchemas: true }) };
    return { dropped: { topic: name, table, isOutside: stored.isOutside, isRebuilt, ...losses } };
  },
};

/**
 * Resumes the conversion of a topic to its Iceberg table after it has stopped on a problem. That needs the permission to alter the topic's
 * configs, as turning the table off and on does.
 */
export const RESUME_TABLE_SERVICE: OwnService<Services, { readonly topic: string; readonly isDryRun: boolean }, ResumeAnswer> = {
  call: RESUME_TABLE_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, { topic: name, isDryRun }, context) {
    const { metadata, tables } = services;
    if (!isAllowed(services, context, PERMISSIONS[33].topic, name)) return refusalOf(PERMISSIONS[33].topic);
    await metadata.readOn();
    const topic = metadata.image.getTopic(name);
    if (topic === undefined) return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: null };
    const found = await tables.list([topic], () => true, false).catch(keepTrouble);
    if ("code" in found) return { problem: toProblem(found) };
    if (found[0] === undefined) return { problem: NO_TABLE };
    const { state, problem } = found[0];
    if (problem === null || state === "current")
      return { problem: { code: "table-not-stopped", message: `its state is ${state}`, remedy: null } };
    if (!RESUMABLE_CODES.some((code) => code === problem.code)) return { problem };
    if (isDryRun) return { passed: problem };
    const failure = await tables.resume(topic).catch(keepTrouble);
    audit(services, context, name, failure?.code ?? "NONE", "table resume");
    return failure === undefined ? { passed: problem } : { problem: toProblem(failure) };
  },
};

const NO_TABLE: TableProblem = { code: "no-table", message: "it has none", remedy: "`weir table list` shows the topics with a table" };

const SEVERAL_TABLES: TableProblem = {
  code: "several-tables",
  message: "several deleted topics of this name have a table",
  remedy: "remove one with its table by `weir topic delete NAME --purge --id ID`",
};

const toProblem = ({ code, message, remedy }: Trouble | TableProblem): TableProblem => ({ code, message, remedy: remedy ?? null });

function listPartitions(image: ImageView, { topicId, partitionCount }: TopicView) {
  return Array.from({ length: partitionCount }, (_, partition) => {
    const view = image.getPartition(topicId, partition);
    return { logStartOffset: view?.logStartOffset ?? 0, compactedEndOffset: view?.compaction?.completeFromOffset ?? 0 };
  });
}

function findLosses(partitions: readonly { readonly logStartOffset: number; readonly compactedEndOffset?: number }[], mode: string) {
  return {
    deletedOffsets: partitions.reduce((sum, { logStartOffset }) => sum + logStartOffset, 0),
    isCompacted: mode === "append" && partitions.some(({ compactedEndOffset = 0 }) => compactedEndOffset > 0),
  };
}

function audit(
  { logger, authorizer, config }: Services,
  { connection }: RequestContext,
  topic: string,
  result: string,
  api = "table drop",
): void {
  if (!authorizer.isEnabled && config.get("audit.log") === "") return;
  logAction(logger, connection, topic, { api, count: 1, result });
}

/** Describes how query engines reach the Iceberg tables of this cluster. */
export function describeReading(config: Config, image: ConfigSource, principal: string): TableReading {
  const { catalog, store, credentialsRole } = config.table;
  if (catalog !== undefined) {
    return { outside: { uri: catalog.uri, warehouse: catalog.warehouse }, login: toOutsideLogin(catalog), files: "vended" };
  }
  const isBucket = store.keptIn === "region";
  return {
    outside: null,
    login: chooseLogin(config, image, principal),
    files: credentialsRole ? "vended" : isBucket ? store.access : "folder",
    ...(isBucket ? { scheme: store.uri.slice(0, store.uri.indexOf(":")) } : {}),
  };
}

function toOutsideLogin({ auth, oauth2Uri, oauth2Scope, signingName }: OutsideCatalogConfig): CatalogLogin {
  if (auth === "oauth2") return { kind: auth, uri: oauth2Uri, scope: oauth2Scope };
  return auth === "sigv4" ? { kind: auth, signingName } : { kind: auth === "bearer" ? "token" : "none" };
}

/**
 * Returns how a query engine should log in to the built-in Iceberg catalog. If the HTTP listener is open to everybody, no login is
 * suggested, unless the cluster has an authorizer and the user is not anonymous.
 */
function chooseLogin(config: Config, image: ConfigSource, principal: string): CatalogLogin {
  const user = principal.replace(/^User:/, "");
  const isOpen = readConsoleAccess(config).mode === "open";
  if (isOpen && (user === "ANONYMOUS" || readAuthorizerSettings(config) === undefined)) return { kind: "none" };
  if (!config.getBoolean("http.passwords.enable")) return { kind: "token" };
  if (CREDENTIALS.getTexts(image, user).size > 0) return { kind: "password", user };
  return { kind: config.listeners.some(({ security }) => security?.sasl?.oauth !== undefined) ? "token" : "password" };
}
