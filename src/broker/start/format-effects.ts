/**
 * Finds the stored ACLs and settings that have no effect at a cluster's old format level, and get one through the migration
 * (`migration.ts`). Only four levels have a rule. The others allow something that was rejected before, or change how brokers store and
 * place data.
 */

import type { Config } from "../../config/config.ts";
import { LiveConfig } from "../../config/live-config.ts";
import { readAuthorizerSettings } from "../../config/security/authorizer-settings.ts";
import { getTopicValue } from "../../config/topic-settings.ts";
import { SHARE_VERSION, STREAMS_VERSION } from "../../metadata/features.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import type { Acl } from "../../security/acl.ts";
import { readAcls } from "../../security/acl-store.ts";
import { describe } from "../../security/acl-text.ts";
import { isGroup } from "../../security/sasl/token-groups.ts";
import { wireTenantLookup } from "../wire-security.ts";

export interface FormatEffect {
  /** The format level from which the entries have their effect. */
  readonly level: number;
  readonly code: string;
  /** What happens, as the words before the list `items`. */
  readonly message: string;
  /** The affected topics, ACLs or settings. The list is never empty. */
  readonly items: readonly string[];
}

interface Rule extends Omit<FormatEffect, "items"> {
  list(image: ClusterImage, config: Config): readonly string[];
}

const listAcls = (image: ClusterImage, isAffected: (acl: Acl) => boolean): string[] =>
  Iterator.from(readAcls(image)).filter(isAffected).map(describe).toArray();

const RULES: readonly Rule[] = [
  {
    level: 4,
    code: "compaction-begins",
    message: "Log compaction begins, and keeps only the newest record of each key in these topics",
    list: (image, config) =>
      [...image.topics()]
        .filter(({ isInternal, configs }) => !isInternal && getTopicValue(configs, "cleanup.policy", config).includes("compact"))
        .map(({ name }) => name),
  },
  {
    level: 9,
    code: "features-apply",
    message: "These feature levels turn on share groups or streams groups",
    list: (image) =>
      [...image.getFinalizedFeatures()].flatMap(([name, level]) =>
        (name === SHARE_VERSION || name === STREAMS_VERSION) && level > 0 ? `${name}=${level}` : [],
      ),
  },
  {
    level: 16,
    code: "group-acls-apply",
    message: "These entries begin to allow or deny for the members of a group",
    list: (image, config) => [
      ...listAcls(image, ({ principal }) => isGroup(principal)),
      ...[...(readAuthorizerSettings(config)?.superUsers ?? [])].filter(isGroup).map((group) => `${group} in super.users`),
    ],
  },
  {
    level: 17,
    code: "acls-become-shares",
    message: "These ACLs become shares, so members see or read the topics of another tenant, also by a pattern such as .*",
    list(image) {
      const tenants = wireTenantLookup({ image });
      return listAcls(image, (acl) => tenants.isShare(acl) && tenants.findNamePrefix(acl.resourceName) !== "");
    },
  },
];

/** Lists what the migration of this cluster would put into effect. `config` need not have the dynamic settings. */
export function listFormatEffects(image: ClusterImage, config: Config, nodeId: number): FormatEffect[] {
  const live = new LiveConfig(config);
  live.follow(image.getConfigs(ConfigResourceType.BROKER, ""), image.getConfigs(ConfigResourceType.BROKER, String(nodeId)));
  return RULES.flatMap(({ list, ...effect }) => {
    const items = image.formatLevel < effect.level ? list(image, live) : [];
    return items.length === 0 ? [] : { ...effect, items: items.toSorted() };
  });
}

/** Formats an effect as one sentence, which names at most `mostItems` entries. */
export function describeEffect({ message, items }: FormatEffect, mostItems: number): string {
  const shown = items.slice(0, mostItems);
  return `${message}: ${shown.join("; ")}${items.length > shown.length ? ` and ${items.length - shown.length} more` : ""}`;
}
