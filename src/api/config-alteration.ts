/**
 * Shared by AlterConfigs and IncrementalAlterConfigs: turns the request for one resource into a change of the metadata log, or an error.
 * Checks and messages follow Kafka's ConfigAdminManager, ConfigurationControlManager and ControllerConfigurationValidator.
 *
 * A resource is changed as a whole or not at all. Each key is changed by compare-and-set. After a conflict with a concurrent change, the
 * request is planned again.
 */

import { findRepeated } from "../base/collections/lists.ts";
import { findBrokerConfigError, findGroupConfigError, isGroupSetting } from "../config/checks/setting-errors.ts";
import { CLIENT_METRICS_SETTINGS, findClientMetricsError } from "../config/client-metrics-settings.ts";
import { SETTINGS } from "../config/settings.ts";
import { fromStoredNames, STORED_LEVEL, toStoredName } from "../config/sources/stored-names.ts";
import { findInternalSettingError, findTopicConfigError, getBrokerDefault, getTopicSetting } from "../config/topic-settings.ts";
import { findBatchSizeWarning } from "../config/topics/batch-limit.ts";
import { findTopicNameError } from "../config/topics/topic-names.ts";
import type { ConfigChange } from "../metadata/cluster-metadata.ts";
import { describeRestoring, isRestoring } from "../metadata/topics/restoring-topics.ts";
import { ConfigResourceType } from "../protocol/config-resource.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import { type ApiError, errorFieldsOf } from "./answers.ts";
import { alterLoggers, type LoggerChange } from "./broker-loggers.ts";
import type { RequestContext } from "./handler.ts";
import { findConfigRefusal, mayAdoptSchemas, PERMISSIONS } from "./permissions.ts";
import { retryConflicts } from "./retry-conflicts.ts";
import { readOnIfUnknown } from "./served-log.ts";
import type { ApiServices } from "./services.ts";
import { findRegistryTopicError, pinRegistrySettings, readOnIfSchemas } from "./topics/registry-topic.ts";
import { findTableChangeError, getTopicPermissions } from "./topics/table-topic.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "config" | "links" | "logLevel" | "logger" | "metadata" | "tenantGuard">;

export interface ConfigResource {
  readonly resourceType: number;
  readonly resourceName: string;
}

/** Computes a resource's new configs from its current ones, or returns an error. `type` is the resource type. */
export type Edit = (current: ReadonlyMap<string, string>, type: number) => Map<string, string> | ApiError;

export interface Alteration {
  readonly resource: ConfigResource;
  /** The validation error of the request itself, if any. */
  readonly error: ApiError | undefined;
  readonly edit: Edit;
  /** The requested changes of log levels. It is set only for the resource type BROKER_LOGGER in IncrementalAlterConfigs. */
  readonly loggerChanges?: readonly LoggerChange[] | undefined;
}

export const invalidRequest = (message: string): ApiError => ({ code: ErrorCodes.INVALID_REQUEST, message });
export const invalidConfig = (message: string): ApiError => ({ code: ErrorCodes.INVALID_CONFIG, message });

/**
 * Checks the configs of one resource for duplicate keys and null values. AlterConfigs and IncrementalAlterConfigs reject these before any
 * other check.
 */
export function findKeyError(configs: readonly { name: string }[], nulls: readonly { name: string }[]): ApiError | undefined {
  if (findRepeated(configs.map(({ name }) => name)).size > 0) return invalidRequest("Error due to duplicate config keys");
  return nulls.length > 0 ? invalidRequest(`Null value not supported for : ${nulls.map(({ name }) => name).join(", ")}`) : undefined;
}

/** The result for one resource in an AlterConfigs or IncrementalAlterConfigs response. */
export interface AlterationAnswer extends ConfigResource {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/** Returns one result for each alteration, in order. With `isDryRun` the results are the same, but nothing is changed. */
export async function alterConfigs(
  services: Services,
  context: RequestContext,
  alterations: readonly Alteration[],
  isDryRun: boolean,
): Promise<AlterationAnswer[]> {
  const topics = alterations.flatMap(({ resource }) =>
    resource.resourceType === ConfigResourceType.TOPIC ? { name: resource.resourceName } : [],
  );
  await readOnIfUnknown(services.metadata, topics);
  const keyOf = ({ resource }: Alteration): string => `${resource.resourceType} ${resource.resourceName}`;
  const repeated = findRepeated(alterations.map(keyOf));
  return Promise.all(
    alterations.map(async (alteration) => {
      const isRepeated = repeated.has(keyOf(alteration));
      const error = isRepeated
        ? invalidRequest("Each resource must appear at most once.")
        : await alterOne(services, context, alteration, isDryRun);
      const { resourceType, resourceName } = alteration.resource;
      return { resourceType, resourceName, ...errorFieldsOf(error) };
    }),
  );
}

async function alterOne(
  services: Services,
  context: RequestContext,
  alteration: Alteration,
  isDryRun: boolean,
): Promise<ApiError | undefined> {
  const refusal = alteration.error ?? findConfigRefusal(services, context, PERMISSIONS[33], alteration.resource);
  if (refusal !== undefined) return refusal;
  const { metadata, logger } = services;
  const { resourceType, resourceName } = alteration.resource;
  const { loggerChanges } = alteration;
  if (loggerChanges !== undefined) return alterLoggers(services, resourceName, loggerChanges, isDryRun ? undefined : context.connection);
  const fields = { resourceType, resourceName };
  if (resourceType === ConfigResourceType.TOPIC) await readOnIfSchemas(metadata, [{ name: resourceName }]);
  return retryConflicts(services, { subject: "settings", failedEvent: "config.alter-failed", fields }, async ({ deadlineMs }) => {
    const change = plan(services, context, alteration);
    if ("code" in change) return change;
    if (isDryRun || change.sets.length === 0) return undefined;
    const sets =
      resourceType === ConfigResourceType.BROKER ? change.sets.map((set) => ({ ...set, name: toStoredName(set.name) })) : change.sets;
    using _ = sets.some(({ name }) => name === STORED_LEVEL) ? services.logLevel.expectChange(context.connection) : undefined;
    const [outcome] = await metadata.alterConfigs([{ ...change, sets }], deadlineMs);
    if (outcome === "unknown-topic") return missingTopic(resourceName);
    if (outcome !== "done") return "conflict";
    const keys = change.sets.flatMap(({ name, expected, value }) => (expected === value ? [] : name)).join(",");
    logger.info("config.altered", "dynamic configs were changed", { ...fields, keys });
    for (const { name, value } of change.sets) warnOfBatchSize(services, resourceName, name, value);
    return undefined;
  });
}

/**
 * Logs a warning if `max.message.bytes` or `message.max.bytes` is set above the largest batch that this broker can store. The client cannot
 * be told, because the response has no field for warnings.
 */
export function warnOfBatchSize(
  { config, logger }: Pick<ApiServices, "config" | "logger">,
  resourceName: string,
  key: string,
  value: string | undefined,
): void {
  const warning = findBatchSizeWarning(config.sizeLimits, key, value);
  if (warning !== undefined) logger.warn("config.warning", warning, { key, resourceName });
}

function missingTopic(name: string): ApiError {
  return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: `The topic '${name}' does not exist.` };
}

function plan(services: Services, context: RequestContext, { resource, edit }: Alteration): ConfigChange | ApiError {
  const { image } = services.metadata;
  const { resourceType, resourceName } = resource;
  const resourceError = findResourceError(services, resource);
  if (resourceError !== undefined) return resourceError;
  const topic = resourceType === ConfigResourceType.TOPIC ? image.getTopic(resourceName) : undefined;
  if (isRestoring(topic)) return { code: ErrorCodes.POLICY_VIOLATION, message: describeRestoring(resourceName) };
  const stored = resourceType === ConfigResourceType.TOPIC ? (topic?.configs ?? new Map()) : image.getConfigs(resourceType, resourceName);
  const current = resourceType === ConfigResourceType.BROKER ? fromStoredNames(stored) : stored;
  const wanted = edit(current, resourceType);
  if (!(wanted instanceof Map)) return wanted;
  // A stored setting that no longer exists must not block a change of the others.
  const checked = [...wanted].filter(([name, value]) => isAcceptedName(resourceType, name) || current.get(name) !== value);
  const valueError = findValuesError(services, resource, new Map(checked));
  if (valueError !== undefined) return valueError;
  const sets = [...new Set([...current.keys(), ...wanted.keys()])]
    .map((name) => ({ name, expected: current.get(name), value: wanted.get(name) }))
    .filter(({ expected, value }) => expected !== value);
  const letterError =
    resourceType === ConfigResourceType.GROUP ? services.tenantGuard.findLetterTopicError(context, resourceName, sets) : undefined;
  if (letterError !== undefined) return letterError;
  if (resourceType !== ConfigResourceType.TOPIC) return { resource: { kind: "other", type: resourceType, name: resourceName }, sets };
  if (topic === undefined) return missingTopic(resourceName);
  const copied = services.links.commands.findSettingRefusal(topic, sets);
  if (copied !== undefined) return { code: ErrorCodes.POLICY_VIOLATION, message: copied };
  const registryError = findRegistryTopicError({ ...topic, configs: wanted }, current, () =>
    mayAdoptSchemas(services, context, resourceName),
  );
  const error =
    registryError ??
    services.tenantGuard.findPlacementRefusal(context, { name: resourceName, configs: sets }) ??
    findTableChangeError(image, { ...topic, configs: wanted }, current, getTopicPermissions(services, context));
  return error ?? { resource: { kind: "topic", topicId: topic.topicId }, sets: pinRegistrySettings(topic, sets) };
}

/** As in Kafka, a broker takes a setting of any name. */
function isAcceptedName(resourceType: number, name: string): boolean {
  if (resourceType === ConfigResourceType.TOPIC) return getTopicSetting(name) !== undefined;
  if (resourceType === ConfigResourceType.GROUP) return isGroupSetting(name);
  return resourceType === ConfigResourceType.BROKER || CLIENT_METRICS_SETTINGS.some((setting) => setting.name === name);
}

function findResourceError({ config }: Services, { resourceType, resourceName }: ConfigResource): ApiError | undefined {
  switch (resourceType) {
    case ConfigResourceType.TOPIC: {
      if (resourceName === "") return invalidRequest("Default topic resources are not allowed.");
      const nameError = findTopicNameError(resourceName);
      return nameError === undefined ? undefined : { code: ErrorCodes.INVALID_TOPIC_EXCEPTION, message: nameError };
    }
    case ConfigResourceType.BROKER:
      if (resourceName === "") return undefined;
      if (!/^[+-]?\d+$/.test(resourceName)) return invalidRequest(`Node id must be an integer, but it is: ${resourceName}`);
      if (Number(resourceName) === config.nodeId) return undefined;
      return invalidRequest(`Unexpected broker id, expected ${config.nodeId}, but received ${resourceName}`);
    case ConfigResourceType.GROUP:
      return undefined;
    case ConfigResourceType.CLIENT_METRICS:
      return resourceName === "" ? invalidRequest("Subscription name can't be empty") : undefined;
    case ConfigResourceType.BROKER_LOGGER:
      return invalidRequest("AlterConfigs cannot change broker loggers. Use IncrementalAlterConfigs.");
    default:
      return invalidRequest(`Unknown resource type ${resourceType}`);
  }
}

function findValuesError(
  { config }: Services,
  { resourceType, resourceName }: ConfigResource,
  configs: ReadonlyMap<string, string>,
): ApiError | undefined {
  if (resourceType === ConfigResourceType.BROKER) {
    const message = findBrokerConfigError(config, configs, resourceName !== "");
    return message === undefined ? undefined : invalidRequest(message);
  }
  if (resourceType === ConfigResourceType.CLIENT_METRICS) {
    const error = findClientMetricsError(configs);
    return error && (error.kind === "request" ? invalidRequest : invalidConfig)(error.message);
  }
  // The empty group name is rejected only here, because Kafka validates the request's config operations before the name.
  if (resourceType === ConfigResourceType.GROUP && resourceName === "") return invalidRequest("Default group resources are not allowed.");
  const message =
    resourceType === ConfigResourceType.TOPIC
      ? (findTopicConfigError(config, configs) ?? findInternalSettingError(resourceName, configs))
      : findGroupConfigError(config, configs);
  return message === undefined ? undefined : invalidConfig(message);
}

/** Returns the effective value of a list config that is not set. An APPEND operation adds to this value. */
export function getListDefault(services: Services, type: number, name: string): string {
  const setting = type === ConfigResourceType.TOPIC ? getTopicSetting(name) : undefined;
  if (setting !== undefined) return getBrokerDefault(services.config, setting);
  // An APPEND to `findings.silenced` starts from the value in the configuration file, so that the entries there stay in effect.
  return (name === "findings.silenced" ? services.config.getStatic(name) : SETTINGS.get(name)?.default) ?? "";
}
