/** The machine-readable cause of an error, beyond what its error code says. The error's message is only for people. */
import { checked, ownField } from "../own-tags.ts";

/** A later release may send other kinds. */
export type ErrorCause =
  /** The login was correct, but its tenant is closed or deleted. */
  | { readonly kind: "tenant-closed" }
  /** The login was correct, but its tenant may have no more connections. */
  | { readonly kind: "tenant-connections" }
  /** A tenant's administrator has named a user or a resource outside the tenant. The message has the rule. */
  | { readonly kind: "tenant-rule" }
  /** In ApiVersions, without an error: the broker will close the connection at a request for leaders or coordinators. */
  | { readonly kind: "cut-off" }
  /** Share groups are not served because of the cluster format. The message has the remedy. */
  | { readonly kind: "format-too-old" }
  /** A record for a compacted topic has no key. */
  | { readonly kind: "key-missing" }
  /** A record names no schema that its topic accepts. `detail` is a sentence that quotes nothing from a value. */
  | { readonly kind: "schema-rejected"; readonly detail: string }
  /** A value does not match its schema. Null: it has no schema id, and was checked against the latest JSON Schema. */
  | { readonly kind: "value-mismatch"; readonly schemaId: number | string | null }
  /** NOT_ENOUGH_REPLICAS stands for this error of a transaction, so that producers retry. */
  | { readonly kind: "transaction-unverified"; readonly underlying: string };

/** The client software name that Weir's own client sends in ApiVersions. */
export const OWN_CLIENT_SOFTWARE = "weir";

/** A tagged field beside an error code, sent only to Weir's own client. Earlier releases ignore it. */
export const ERROR_CAUSE = ownField(
  10_220,
  checked((fields) => fields as ErrorCause),
);
