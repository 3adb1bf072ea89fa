/** The peer call that forwards a schema registry request to the leader of `_schemas`. */
import { peerCall } from "../../peer/peer-call.ts";
import type { RegistryAnswer, RegistryRequest } from "../../protocol/registry-request.ts";
import type { Who } from "../../security/authorizer.ts";

/** Who has sent a registry request: a client, or "broker" for an internal request, which has all permissions. */
export type Caller = Who | "broker";

export interface RegistryCall extends RegistryRequest {
  readonly caller: Pick<Who, "principal" | "host" | "groups"> | "broker";
  /** The request's timeout. A change that has not begun within it is not made. */
  readonly withinMs: number;
  /**
   * The size limit of the response, in bytes. A larger response is replaced by status 413, and the forwarding broker may repeat the request
   * with a higher limit. The limit does not apply to a DELETE, because that cannot be repeated.
   */
  readonly roomBytes: number;
}

export interface RegistryReply extends RegistryAnswer {
  /**
   * If this is set, the response may be cached for all callers who may read `subject`. `purges` is the registry's count of permanent
   * deletions (`metadata/registry-notes.ts`). The cached response is valid until that count changes.
   */
  readonly lasting?: { readonly subject: string; readonly purges: number };
}

export const REGISTRY_CALL = peerCall<RegistryCall, RegistryReply>("registry");
