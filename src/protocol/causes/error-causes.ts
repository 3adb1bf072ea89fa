/** The machine-readable cause of an error, beyond what its error code says. The error's message is only for people. */
import { checked, ownField } from "../own-tags.ts";

/** The causes of errors. A later release may send other kinds, so readers must expect them. */
export type ErrorCause =
  /** The login was correct, but its tenant is closed or deleted. */
  | { readonly kind: "tenant-closed" }
  /** The login was correct, but its tenant has reached its limit of connections. */
  | { readonly kind: "tenant-connections" }
  /** The broker lacks the issuer's key to check the token of a login. A retry may succeed. */
  | { readonly kind: "keys-unavailable" }
  /** A tenant's administrator has named a user or a resource outside the tenant. The error's message states the rule that was broken. */
  | { readonly kind: "tenant-rule" }
  /**
   * The broker has lost contact with the cluster. It will close the connection when it is asked for partition leaders or coordinators. This
   * cause is sent in an ApiVersions response that has no error code.
   */
  | { readonly kind: "cut-off" }
  /** A limit on client state, such as the memory for producers, has rejected the request with a retriable error. */
  | { readonly kind: "state-limit" }
  /** A record for a compacted topic has no key. */
  | { readonly kind: "key-missing" }
  /** A record has no schema id that its topic accepts. `detail` is a sentence that quotes nothing from the record's value. */
  | { readonly kind: "schema-rejected"; readonly detail: string }
  /**
   * A record's value does not match its schema. `schemaId` is null if the value has no schema id, and was checked against the latest JSON
   * Schema.
   */
  | { readonly kind: "value-mismatch"; readonly schemaId: number | string | null }
  /**
   * A transaction could not be verified because of the error `underlying`. The response has NOT_ENOUGH_REPLICAS instead, so that producers
   * retry.
   */
  | { readonly kind: "transaction-unverified"; readonly underlying: string };

/** The client software name that Weir's own client sends in ApiVersions. */
export const OWN_CLIENT_SOFTWARE = "weir";

/** A tagged field that carries the cause of an error code. It is sent only to Weir's own client. */
export const ERROR_CAUSE = ownField(
  10_220,
  checked((fields) => fields as ErrorCause),
);
