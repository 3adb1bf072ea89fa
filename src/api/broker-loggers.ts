/**
 * Implements the config resource BROKER_LOGGER (KIP-412), which `kafka-configs.sh --entity-type broker-loggers` uses. A broker has one
 * logger, `root`. As in Kafka, a changed level is not persisted.
 *
 * Kafka rejects every DELETE of the level of `root`. Weir accepts a DELETE that undoes a SET, so that a debugging session can end without a
 * restart. The broker config `logger.level` then applies again.
 */

import { ErrorCodes } from "../protocol/error-codes.ts";
import { KAFKA_LOG_LEVELS, type KafkaLogLevel, type Requester } from "../telemetry/log-level.ts";
import type { ApiError } from "./answers.ts";
import { type ConfigFields, ConfigSource } from "./config-answers.ts";
import type { ApiServices } from "./services.ts";

const ROOT = "root";

export interface LoggerChange {
  readonly name: string;
  readonly operation: "SET" | "DELETE" | "APPEND" | "SUBTRACT";
  readonly value: string | null;
}

type LoggerServices = Pick<ApiServices, "config" | "logLevel">;

const invalidRequest = (message: string): ApiError => ({ code: ErrorCodes.INVALID_REQUEST, message });
const invalidConfig = (message: string): ApiError => ({ code: ErrorCodes.INVALID_CONFIG, message });

export function describeLoggers({ config, logLevel }: LoggerServices, resourceName: string): ConfigFields[] | ApiError {
  const value = logLevel.root ?? logLevel.level.toUpperCase();
  const source = ConfigSource.DYNAMIC_BROKER_LOGGER;
  return (
    findNodeError(config.nodeId, resourceName) ?? [
      { name: ROOT, value, source, synonyms: [], type: 0, isReadOnly: false, isSensitive: false, doc: null },
    ]
  );
}

/**
 * Adjusts the description of the broker config `logger.level`, so that it shows the effective level while the logger `root` overrides it.
 */
export function withRootLevel({ logLevel }: LoggerServices, fields: ConfigFields): ConfigFields {
  if (fields.name !== "logger.level" || logLevel.root === undefined) return fields;
  const override = { name: fields.name, value: logLevel.level, source: ConfigSource.DYNAMIC_BROKER_LOGGER };
  return { ...fields, ...override, synonyms: [override, ...fields.synonyms] };
}

/**
 * Changes this broker's log level. If one of the changes is invalid, none is applied. If `requester` is undefined, the changes are only
 * validated.
 */
export function alterLoggers(
  { config, logLevel }: LoggerServices,
  resourceName: string,
  changes: readonly LoggerChange[],
  requester: Requester | undefined,
): ApiError | undefined {
  const findError = (change: LoggerChange): ApiError | undefined => findChangeError(change, logLevel.root !== undefined);
  const error = findNodeError(config.nodeId, resourceName) ?? changes.map(findError).find(Boolean);
  if (error !== undefined || requester === undefined) return error;
  for (const { operation, value } of changes) logLevel.setRoot(operation === "SET" ? tryParseLevel(value) : undefined, requester);
  return undefined;
}

function findNodeError(nodeId: number, resourceName: string): ApiError | undefined {
  if (!/^[+-]?\d+$/.test(resourceName)) return invalidRequest(`Node id must be an integer, but it is: ${resourceName}`);
  return Number(resourceName) === nodeId
    ? undefined
    : invalidRequest(`Unexpected node id. Expected ${nodeId}, but received ${resourceName}`);
}

function findChangeError({ name, operation, value }: LoggerChange, isRootSet: boolean): ApiError | undefined {
  if (operation === "APPEND" || operation === "SUBTRACT") {
    return invalidRequest(`${operation} operation is not allowed for the BROKER_LOGGER resource`);
  }
  if (name !== ROOT) return invalidConfig(`Logger ${name} does not exist! This server has one logger. Set the level of ${ROOT} instead.`);
  if (operation === "DELETE" && !isRootSet) return invalidRequest(`Removing the log level of the ${ROOT} logger is not allowed`);
  if (operation === "DELETE" || tryParseLevel(value) !== undefined) return undefined;
  const levels = Object.keys(KAFKA_LOG_LEVELS).sort().join(", ");
  return invalidConfig(
    `Cannot set the log level of ${name} to ${value} as it is not a supported log level. Valid log levels are ${levels}`,
  );
}

function tryParseLevel(text: string | null): KafkaLogLevel | undefined {
  const name = text?.toUpperCase() ?? "";
  return Object.hasOwn(KAFKA_LOG_LEVELS, name) ? (name as KafkaLogLevel) : undefined;
}
