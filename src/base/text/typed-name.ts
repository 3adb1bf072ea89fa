/**
 * How commands and forms read a name that a person has typed. The console's pages share this file, so it imports nothing.
 *
 * A name that is about to be stored goes through `trimName`. A name that selects something stays as it is, because a client can have created
 * both "billing" and "billing ". Kafka's protocol, the HTTP API and the schema registry take every name as it is.
 */

/** Removes the white space around a name, and after the type of a principal. " User: alice " becomes "User:alice". */
export const trimName = (typed: string): string => typed.trim().replace(/^(User:|Group:)\s+/, "$1");

/** Converts "alice" and "User:alice" to the user name "alice". */
export const toUserName = (user: string): string => user.replace(/^User:/, "");

/** Converts "alice" and "User:alice" to the principal "User:alice". A text that begins with "Group:" stays as it is. */
export const toPrincipal = (user: string): string => (user.startsWith("Group:") ? user : `User:${toUserName(user)}`);
