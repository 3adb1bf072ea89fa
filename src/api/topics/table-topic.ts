/**
 * Validates a topic's Iceberg configs (`weir.table`) against the cluster and the client's ACLs. Every request that sets one passes here.
 */
import {
  type ConfiguredTopic,
  findTopicTableError,
  isTableSetting,
  readSchemaChoice,
  readTableMode,
  readTableName,
  TABLE_NAME_SETTING,
  TABLE_SETTING,
  toMessageSetting,
  toSchemaSetting,
} from "../../config/tables/topic-table.ts";
import { RECORD_PARTS } from "../../config/topics/record-parts.ts";
import { isInternalTopicName, SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { TABLE_BINDINGS } from "../../metadata/maps/table-bindings.ts";
import { TABLE_POINTERS } from "../../metadata/maps/table-pointers.ts";
import { findForeignTableName } from "../../metadata/maps/tenant-tables.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { TenantSubjects } from "../../registry/tenant-subjects.ts";
import { findSubjectFault, trySplitVersion } from "../../schema/subject-names.ts";
import type { ApiError } from "../answers.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS, READ_TABLE } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

/** What the client may do with a topic. */
export interface TopicPermissions {
  /** Returns whether the client may learn that the topic exists. */
  isVisible(name: string): boolean;
  mayRead(name: string): boolean;
}

export function getTopicPermissions(services: Pick<ApiServices, "authorizer">, context: RequestContext): TopicPermissions {
  return {
    isVisible: (name) => isAllowed(services, context, PERMISSIONS[19].colliding, name, true),
    mayRead: (name) => isAllowed(services, context, READ_TABLE, name),
  };
}

const invalid = (message: string): ApiError => ({ code: ErrorCodes.INVALID_CONFIG, message });

/**
 * Validates a change of a topic's Iceberg table configs, and the client's permission for it. `wanted` is the topic after the change.
 * `current` has its present configs, and is empty for a new topic. Turning a table off needs no additional permission.
 */
export function findTableChangeError(
  image: ImageView,
  wanted: ConfiguredTopic,
  current: ConfiguredTopic["configs"],
  permissions: TopicPermissions,
): ApiError | undefined {
  const { name, configs } = wanted;
  const changed = [...configs.keys(), ...current.keys()].filter((key) => isTableSetting(key) && configs.get(key) !== current.get(key));
  const isOn = readTableMode(configs) !== undefined;
  const setting = changed.find((key) => isOn || (key !== TABLE_SETTING && configs.has(key)));
  if (setting === undefined) return undefined;
  if (!permissions.mayRead(name)) {
    return { code: READ_TABLE.refusal, message: `A change of ${setting} needs READ on topic ${name}, because a table shows its records.` };
  }
  if (isInternalTopicName(name) || name === SCHEMAS_TOPIC) {
    return invalid(`Topic ${name} cannot have a table, because it holds the state of the cluster and no records of users.`);
  }
  const message = findTopicTableError(wanted);
  if (message !== undefined) return invalid(message);
  const schemaError = findSchemaChoiceError(image, wanted, changed, permissions);
  if (schemaError !== undefined) return schemaError;
  const isNewName = readTableMode(current) === undefined || readTableName({ name, configs: current }) !== readTableName(wanted);
  // A new table name must be one that the topic's tenant may use. That is checked even while the table is turned off, because undeleting
  // the topic would use the name. An existing table may always keep its name, which matters if its topic is older than the tenant.
  const isBound = TABLE_BINDINGS.get(image, image.getTopic(name)?.topicId ?? "")?.name === readTableName(wanted);
  const isNamed = isOn ? isNewName : changed.includes(TABLE_NAME_SETTING) && configs.has(TABLE_NAME_SETTING);
  const foreign = isNamed && !isBound ? findForeignTableName(image, name, readTableName(wanted)) : undefined;
  if (foreign !== undefined) return invalid(`${foreign.cause}. ${foreign.remedy}.`);
  const holder = isOn && isNewName ? findNameHolder(image, wanted) : undefined;
  return holder === undefined ? undefined : nameTaken(wanted, permissions.isVisible(holder) ? holder : undefined);
}

/**
 * Validates the topic configs that choose a schema registry subject for the topic's Iceberg table. The client must be allowed to read that
 * subject, because the table's columns will reveal the schema.
 */
function findSchemaChoiceError(
  image: ImageView,
  topic: ConfiguredTopic,
  changed: readonly string[],
  permissions: TopicPermissions,
): ApiError | undefined {
  for (const part of RECORD_PARTS) {
    const [setting, choice] = [toSchemaSetting(part), readSchemaChoice(topic.configs, part)];
    if (choice === undefined || !(changed.includes(setting) || changed.includes(toMessageSetting(part)))) continue;
    const written = trySplitVersion(choice.schema)?.subject;
    const fault = written === undefined ? "a version is a number of at least 1, or latest" : findSubjectFault(written);
    if (fault !== undefined) return invalid(`${setting} must be SUBJECT or SUBJECT:VERSION, and ${fault}.`);
    const names = new TenantSubjects(image, "broker");
    const subject = names.readForTopic(topic.name, written!);
    if (subject === undefined) return invalid(`The subject of ${setting} must have the same tenant as topic ${topic.name}.`);
    const resource = names.toResourceName(subject);
    if (!permissions.mayRead(resource))
      return { code: READ_TABLE.refusal, message: `${setting} needs READ on topic ${resource}, because a table shows its schema.` };
  }
  return undefined;
}

/**
 * Finds another topic whose Iceberg table already has the table name that `wanted` asks for, and returns that topic's name. A table that is
 * turned off keeps its name. Two concurrent requests can both pass this check, and the later table is then stopped.
 */
export function findNameHolder(image: ImageView, wanted: ConfiguredTopic): string | undefined {
  const name = readTableName(wanted);
  const pointer = TABLE_POINTERS.get(image, name);
  const owner = pointer && image.getTopicById(pointer.topicId);
  if (owner !== undefined) return owner.name === wanted.name ? undefined : owner.name;
  return findSameTable(image.topics(), wanted)?.name;
}

/** Returns another topic that has a table turned on under the same table name as `wanted`. */
export function findSameTable(topics: Iterable<ConfiguredTopic>, wanted: ConfiguredTopic): ConfiguredTopic | undefined {
  if (readTableMode(wanted.configs) === undefined) return undefined;
  const name = readTableName(wanted);
  return Iterator.from(topics).find(
    (other) => other.name !== wanted.name && readTableMode(other.configs) !== undefined && readTableName(other) === name,
  );
}

/**
 * Builds the error for an Iceberg table name that another topic already uses. `holder` is that topic's name, or undefined if ACLs hide it
 * from the client.
 */
export function nameTaken(wanted: ConfiguredTopic, holder: string | undefined): ApiError {
  const whose = holder === undefined ? "another topic" : `topic ${holder}`;
  return invalid(`The table ${readTableName(wanted)} belongs to ${whose}. Set ${TABLE_NAME_SETTING} to another name.`);
}
