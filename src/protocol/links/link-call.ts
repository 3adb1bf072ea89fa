/** Weir's own request for managing cluster links, from `weir link` and the console. `api/own/link-request.ts` serves it at every broker. */
import { json, ownCall, type TagCodec } from "../own-tags.ts";
import type { LinkPlan, LinkProblem, LinkStatus } from "./link-reports.ts";

/**
 * The settings of a cluster link. In an update, an absent field stays as it is. `topics` and `excludes` are patterns of topic names, in
 * which `*` stands for any characters and `?` for one character.
 */
export interface LinkDefinition {
  /** The address of the source cluster. If it is empty, the address comes from the link's properties file. */
  readonly from?: string;
  readonly topics?: readonly string[];
  readonly excludes?: readonly string[];
  readonly forwards?: boolean;
  readonly acls?: "once" | "follow" | "none";
  /** The tenant that receives the source's topics. It can only be set when the link is created. */
  readonly tenant?: string;
}

/** A request to manage a cluster link. `topics` are patterns of topic names, and the option `--all` is sent as `["*"]`. */
export type LinkQuestion =
  | { readonly verb: "create" | "update"; readonly name: string; readonly wish: LinkDefinition; readonly isDryRun: boolean }
  | { readonly verb: "status"; readonly name: string | null }
  | {
      readonly verb: "promote";
      readonly name: string;
      readonly topics: readonly string[];
      readonly isDryRun: boolean;
      readonly isForced: boolean;
    }
  | { readonly verb: "failover"; readonly name: string; readonly topics: readonly string[]; readonly acceptsLoss: boolean }
  | { readonly verb: "resync"; readonly name: string; readonly topics: readonly string[]; readonly acceptsLoss?: true }
  /** Reports that a group's offsets were written back to the source cluster, so the link must copy them from there again. */
  | { readonly verb: "return"; readonly name: string; readonly group: string }
  | { readonly verb: "resume"; readonly name: string }
  | { readonly verb: "delete"; readonly name: string; readonly deletesTopics: boolean; readonly acceptsLoss?: true };

/** What a promotion, a failover, a resync or a deletion did with one topic, or would do. */
export interface TopicResult {
  readonly topic: string;
  /**
   * "unchanged" means that the topic was already in the wanted state. "planned" is the outcome of a dry run, or of a failover whose loss is
   * not accepted.
   */
  readonly outcome: "done" | "unchanged" | "planned" | "refused";
  readonly problem?: LinkProblem;
  /** After a promotion, this is how long the topic's producers had to wait. */
  readonly pauseMs?: number;
  /** After a failover, records that the source acknowledged in its last `lossSeconds` may be lost. It is null if that time is unknown. */
  readonly lossSeconds?: number | null;
  /** After a failover, the number of records that are known to exist at the source cluster but were not copied. */
  readonly lostRecords?: number | null;
  /**
   * After a resync, `keptAs` is the name of the new topic (a fork) that preserves the copy's former records. `commonEnds` has, for each
   * partition, the offset from which the link copies again.
   */
  readonly keptAs?: string;
  readonly commonEnds?: readonly number[];
  /** What a resync of the linked topic did with that topic's Iceberg table. */
  readonly table?: "continued" | "rebuilt" | "stopped";
  readonly warnings?: readonly LinkProblem[];
  /** After a deletion: whether `weir topic undelete` brings the topic back. */
  readonly canUndelete?: boolean;
}

export type LinkAnswer =
  /** The request was rejected, and nothing was changed. */
  | { readonly kind: "refused"; readonly problem: LinkProblem }
  /** The response to "create" and "update". */
  | { readonly kind: "plan"; readonly plan: LinkPlan; readonly isApplied: boolean }
  | { readonly kind: "status"; readonly links: readonly LinkStatus[] }
  | { readonly kind: "topics"; readonly topics: readonly TopicResult[] };

/**
 * A JSON codec that validates nothing, and decodes invalid JSON as null. The broker's handler validates the request, so that it can say
 * what is wrong.
 */
const UNCHECKED: TagCodec<unknown> = {
  encode: json<unknown>().encode,
  decode(data) {
    try {
      return json<unknown>().decode(data) ?? null;
    } catch {
      return null;
    }
  },
};

/** The call that manages cluster links. Its request is a `LinkQuestion`. */
export const LINK_CALL = ownCall(10_130, UNCHECKED, json<LinkAnswer>());
