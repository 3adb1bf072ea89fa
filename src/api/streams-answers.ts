/** Helpers of the request handlers for Kafka Streams groups (KIP-1071). */
import { TOPOLOGY_PLUGIN } from "../config/checks/group-checks.ts";
import { getStreamsLevel } from "../metadata/features.ts";
import { type ErrorFields, UNSERVED, withMessage } from "./group-answers.ts";
import type { ApiServices } from "./services.ts";

type Services = Pick<ApiServices, "config" | "metadata">;

/** The maximum number of characters in a message. A protocol string has at most 32,767 bytes, and a character takes up to three. */
const MAX_MESSAGE_LENGTH = 10_000;

/** Truncates an error message that quotes names from a request, so that it fits into a protocol string. */
export function shorten(message: string): string {
  return message.length > MAX_MESSAGE_LENGTH ? `${message.slice(0, MAX_MESSAGE_LENGTH).toWellFormed()}...` : message;
}

export function describeError(errorCode: number, message = ""): ErrorFields {
  return withMessage(errorCode, shorten(message));
}

/**
 * Returns the error for streams groups while they are disabled. Returns undefined if `streams.version` is at least 1 and
 * `group.coordinator.rebalance.protocols` includes "streams".
 */
export function findStreamsUnserved({ config, metadata }: Services): ErrorFields | undefined {
  const isServed = config.getList("group.coordinator.rebalance.protocols").includes("streams") && getStreamsLevel(metadata.image) >= 1;
  return isServed ? undefined : UNSERVED;
}

export function keepsTopologyDescriptions({ config }: Services): boolean {
  return config.get("group.streams.topology.description.plugin.class").trim() === TOPOLOGY_PLUGIN;
}
