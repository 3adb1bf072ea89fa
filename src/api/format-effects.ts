/**
 * Finds the stored ACLs and configs that have no effect at the cluster's current format level (the feature `weir.format`), but take effect
 * when that level is raised. Not every level has a rule here. The others only allow something that was rejected before, or change how
 * brokers store and place data.
 */

import type { Config } from "../config/config.ts";
import { readAuthorizerSettings } from "../config/security/authorizer-settings.ts";
import { getTopicValue } from "../config/topic-settings.ts";
import { allows, FORMAT_LEVELS, type FormatFeature } from "../metadata/cluster-format.ts";
import type { ImageView } from "../metadata/cluster-metadata.ts";
import { needsQueuesFormat } from "../metadata/features.ts";
import type { FormatEffect } from "../protocol/feature-update.ts";
import type { Acl } from "../security/acl.ts";
import { readAcls } from "../security/acl-store.ts";
import { describe } from "../security/acl-text.ts";
import { isGroup } from "../security/sasl/token-groups.ts";
import type { TenantLookup } from "../security/tenant-lookup.ts";

interface Rule extends Pick<FormatEffect, "code" | "message"> {
  readonly feature: FormatFeature;
  list(image: ImageView, config: Config, tenants: TenantLookup): readonly string[];
}

const listAcls = (image: ImageView, isAffected: (acl: Acl) => boolean): string[] =>
  Iterator.from(readAcls(image)).filter(isAffected).map(describe).toArray();

const RULES: readonly Rule[] = [
  {
    feature: "merging",
    code: "compaction-begins",
    message: "starts log compaction. These topics have cleanup.policy=compact, and then keep only the newest record of each key",
    list: (image, config) =>
      [...image.topics()]
        .filter(({ isInternal, configs }) => !isInternal && getTopicValue(configs, "cleanup.policy", config).includes("compact"))
        .map(({ name }) => name),
  },
  {
    feature: "queues",
    code: "features-apply",
    message: "turns on share groups or streams groups, because these feature levels are stored",
    list: (image) =>
      [...image.getFinalizedFeatures()].flatMap(([name, level]) => (needsQueuesFormat(name) && level > 0 ? `${name}=${level}` : [])),
  },
  {
    feature: "groupAcls",
    code: "group-acls-apply",
    message: "gives groups their permissions. These entries have no effect below it, and then allow or deny",
    list: (image, config) => [
      ...listAcls(image, ({ principal }) => isGroup(principal)),
      ...[...(readAuthorizerSettings(config)?.superUsers ?? [])].filter(isGroup).map((group) => `${group} in super.users`),
    ],
  },
  {
    feature: "sharedTopics",
    code: "acls-become-shares",
    message:
      "turns these ACLs into shares. Members then see or read the topics of another tenant, also by a pattern such as .*. " +
      "Remove those that should share nothing with `weir acl remove`",
    list: (image, _config, tenants) => listAcls(image, (acl) => tenants.isShare(acl)),
  },
];

/** Lists what would take effect if the cluster format were raised to `formatLevel`. Call it before the format is raised. */
export function listFormatEffects(image: ImageView, config: Config, tenants: TenantLookup, formatLevel: number): FormatEffect[] {
  return RULES.flatMap(({ feature, code, message, list }) => {
    const level = FORMAT_LEVELS[feature];
    const items = !allows(image, feature) && allows({ formatLevel }, feature) ? list(image, config, tenants) : [];
    return items.length === 0 ? [] : { level, code, message: `Cluster format ${level} ${message}`, items: items.toSorted() };
  });
}

/** Formats an effect of a format upgrade as one line, for the log and for clients that show only a message. */
export function summarizeEffect({ message, items }: FormatEffect, mostItems: number): string {
  const shown = items.slice(0, mostItems).map((item) => item.slice(0, 300));
  return `${message}: ${shown.join("; ")}${items.length > shown.length ? ` and ${items.length - shown.length} more` : ""}.`;
}
