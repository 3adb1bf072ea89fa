/** Helpers that several Kafka handlers build their responses with. */

import { Trouble } from "../base/trouble.ts";
import { MIN_DEADLINE_MS } from "../config/limits.ts";
import type { BrokerView, ImageView } from "../metadata/cluster-metadata.ts";
import { ERROR_CAUSE, type ErrorCause, OWN_CLIENT_SOFTWARE } from "../protocol/causes/error-causes.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import type { UnknownTaggedField } from "../protocol/field-types.ts";
import type { ZoneClient } from "../zones/client-zones.ts";
import type { ClientAddresses } from "../zones/relayed-clients.ts";
import { HTTP_USER_LISTENER, toHttpUserAddress } from "./http-user-addresses.ts";

export interface ApiError {
  readonly code: number;
  readonly message: string | null;
  readonly cause?: ErrorCause;
}

/** Returns the error fields of a response. An undefined error means success. */
export function errorFieldsOf(error: ApiError | undefined) {
  return { errorCode: error?.code ?? ErrorCodes.NONE, errorMessage: error?.message ?? null };
}

/**
 * Returns the tagged field that gives the cause of an error in a form that code can read. The result is empty unless the client is Weir's
 * own client library, and the API version has tagged fields.
 */
export function causeFieldOf(
  cause: ErrorCause | undefined,
  api: { readonly flexibleFrom: number },
  { apiVersion, connection }: { readonly apiVersion: number; readonly connection: { readonly clientSoftwareName: string } },
): { readonly unknownTaggedFields?: UnknownTaggedField[] } {
  const isRead = connection.clientSoftwareName === OWN_CLIENT_SOFTWARE && apiVersion >= api.flexibleFrom;
  return cause !== undefined && isRead ? { unknownTaggedFields: ERROR_CAUSE.write(cause) } : {};
}

/** The error for a change that the controller has not confirmed in time. The change may or may not take effect. */
export const TIMED_OUT: ApiError = { code: ErrorCodes.REQUEST_TIMED_OUT, message: "The request timed out." };

export const MAX_DEADLINE_MS = 300_000;

/** Clamps a client's timeout, which can be any int32, to the range of the broker's deadlines. */
export function clampDeadline(timeoutMs: number): number {
  return Math.min(Math.max(timeoutMs, MIN_DEADLINE_MS), MAX_DEADLINE_MS);
}

/**
 * Converts an offset from a request, an int64, to a JavaScript number. A negative offset becomes -1, and one above 2^53 - 1 becomes 2^53 -
 * 1. No partition has such offsets, so a clamped offset is still out of range.
 */
export function toOffset(value: bigint): number {
  const offset = Number(value);
  return offset < 0 ? -1 : Math.min(offset, Number.MAX_SAFE_INTEGER);
}

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** Returns the broker's advertised address for this listener, or undefined if the broker does not have the listener. */
export function findEndpoint(broker: BrokerView, listenerName: string): Endpoint | undefined {
  if (listenerName === HTTP_USER_LISTENER) return toHttpUserAddress(broker.nodeId);
  return broker.listeners.find((listener) => listener.name === listenerName);
}

export interface AddressSources {
  readonly addresses: Pick<ClientAddresses, "find"> | undefined;
}

/** Returns the address at which this client reaches the broker, which may be a relay's. Every response that names a broker uses it. */
export function findClientEndpoint({ addresses }: AddressSources, broker: BrokerView, client: ZoneClient): Endpoint | undefined {
  const own = findEndpoint(broker, client.connection.listenerName);
  return own && (addresses?.find(broker.nodeId, client) ?? own);
}

export function findBroker(image: ImageView, nodeId: number): BrokerView | undefined {
  return image.brokers().find((broker) => broker.nodeId === nodeId && !broker.isFenced);
}

export interface NodeEndpointFields {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
}

/** Returns the endpoints of the leaders that a response names (KIP-951). */
export function listNodeEndpoints(
  services: AddressSources & { readonly metadata: { readonly image: ImageView } },
  nodeIds: Iterable<number>,
  client: ZoneClient,
): NodeEndpointFields[] {
  const endpoints: NodeEndpointFields[] = [];
  for (const nodeId of new Set(nodeIds)) {
    const broker = findBroker(services.metadata.image, nodeId);
    const endpoint = broker && findClientEndpoint(services, broker, client);
    if (broker === undefined || endpoint === undefined) continue;
    endpoints.push({ nodeId, host: endpoint.host, port: endpoint.port, rack: broker.rack ?? null });
  }
  return endpoints;
}

export function troubleCode(error: unknown): string | undefined {
  return error instanceof Trouble ? error.code : undefined;
}
