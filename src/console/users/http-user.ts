/** An authenticated user of the HTTP API. The Kafka handlers treat it as a client with this principal, address and groups. */
import { hostOf } from "../../base/ip-address.ts";
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";
import type { Who } from "../../security/authorizer.ts";
import type { RequestMemory } from "../access/http-memory.ts";

/**
 * The first byte ("V") of a connection between brokers that carries the Kafka requests of HTTP users. It tells the receiving broker what
 * kind of connection this is. Connections for relaying and for WAL replicas begin with other bytes.
 */
export const USER_STREAM_BYTE = 0x56;

export interface HttpUser {
  /** The Kafka principal, such as "User:alice". It is "User:ANONYMOUS" if the console needs no login, and the user has not logged in. */
  readonly principal: string;
  readonly groups?: Who["groups"];
  /** For example "127.0.0.1:51234". */
  readonly remoteAddress: string;
  /** Returns false once the login has expired, or its user account has changed. Long-running requests check it repeatedly. */
  isValid(): boolean;
  /** The memory of the user's current request. */
  readonly memory: RequestMemory;
}

/** Converts an HTTP user to the identity that the authorizer checks ACLs against: principal, user groups and host. */
export const toWho = ({ principal, groups, remoteAddress }: Omit<HttpUser, "memory">): Who => ({
  principal,
  groups,
  host: hostOf(remoteAddress),
});

/** Serves Kafka's protocol on a connection for `principal`, whom an HTTP listener has already authenticated. */
export type AcceptHttpUser = (connection: TransportConnection, principal: string, groups: Who["groups"]) => ConnectionEvents;
