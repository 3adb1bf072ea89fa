/** The peer call that forwards a schema registry request to the leader of `_schemas`. */
import { peerCall } from "../../peer/peer-call.ts";
import type { RegistryAnswer, RegistryRequest } from "../../protocol/registry-request.ts";
import type { Who } from "../../security/authorizer.ts";

/** The caller "broker" has all permissions. */
export type Caller = Who | "broker";

export interface RegistryCall extends RegistryRequest {
  readonly caller: Pick<Who, "principal" | "host" | "groups"> | "broker";
  /** The time within which a change must begin. */
  readonly withinMs: number;
  /**
   * The size limit of the response. A larger one is replaced by status 413, and the request may be repeated. A DELETE cannot be repeated,
   * so it has no limit.
   */
  readonly roomBytes: number;
}

export interface RegistryReply extends RegistryAnswer {
  /**
   * The response may be cached for all who may read `subject`, as long as the count of purges (`metadata/registry-notes.ts`) equals
   * `purges`.
   */
  readonly lasting?: { readonly subject: string; readonly purges: number };
}

export const REGISTRY_CALL = peerCall<RegistryCall, RegistryReply>("registry");
