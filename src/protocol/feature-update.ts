/** Constants and Weir's own tagged field for UpdateFeatures, in addition to its generated codec. */
import { json, ownField } from "./own-tags.ts";

/** The values of `upgradeType` in UpdateFeatures, which say in which direction a feature's level may change (KIP-584, KIP-778). */
export const UpgradeType = { UPGRADE: 1, SAFE_DOWNGRADE: 2, UNSAFE_DOWNGRADE: 3 } as const;

/** A list of stored ACLs or settings that will behave differently once the cluster format is raised to `level`. */
export interface FormatEffect {
  readonly level: number;
  readonly code: "compaction-begins" | "features-apply" | "group-acls-apply" | "acls-become-shares";
  /** A description of the effect, which is shown before the list `items`. */
  readonly message: string;
  /** The affected ACLs or settings, one line each. The list is never empty. */
  readonly items: readonly string[];
}

/** A tagged field of the UpdateFeatures response. It lists the effects of raising `weir.format`, also for a dry run. */
export const FORMAT_EFFECTS = ownField(10_171, json<readonly FormatEffect[]>());
