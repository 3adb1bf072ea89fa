/** Constructs the way to the sources of links, their plans, and the copy of their rights and schemas. */
import { ignoreTrouble } from "../../base/trouble.ts";
import { readAuthorizerSettings } from "../../config/security/authorizer-settings.ts";
import { translateSettings } from "../../link/keeper/copied-settings.ts";
import type { LinkPorts } from "../../link/link-services.ts";
import type { PlanOptions } from "../../link/plan/plan-link.ts";
import { ReachCheck } from "../../link/plan/reach-check.ts";
import { RightsDuty } from "../../link/rights/rights-duty.ts";
import { shareNextRun } from "../../link/schemas/linked-schemas.ts";
import { LinkSources } from "../../link/source/link-sources.ts";
import type { Registry } from "../../registry/registry.ts";
import type { ServingParts } from "../parts.ts";
import type { Security } from "../wire-security.ts";

const SCHEMAS_WAIT_MS = 4_000;

export function wireSources({ world, config, metadata }: ServingParts): LinkSources {
  return new LinkSources({ ...world, nodeId: config.nodeId, directory: config.get("link.dir"), ownClusterId: metadata.image.clusterId });
}

export function wireRights(
  { world, config, metadata, peers, security, registry }: ServingParts & { readonly security: Security; readonly registry: Registry },
  sources: LinkSources,
  ports: LinkPorts,
): void {
  ports.duties.push(new RightsDuty({ metadata, authorizer: security.authorizer, logger: world.logger }));
  const listBrokers = (): number[] => metadata.image.brokers().flatMap(({ nodeId, isFenced }) => (isFenced ? [] : [nodeId]));
  const reach = new ReachCheck({ nodeId: config.nodeId, peers, sources, listBrokers });
  const options: PlanOptions = {
    metadata,
    sources,
    authorizerSettings: readAuthorizerSettings(config),
    hasUser: (name) => security.credentials.has(name),
    translate: (settings) => translateSettings(config, metadata.image, settings),
    checkReach: (link) => reach.check(link),
    getBackfillLimit: () => ({ brokerCount: listBrokers().length, bytesPerSecond: config.getNumber("link.bytes.per.second") }),
  };
  ports.plan = (link, isDryRun) => {
    const { planLink }: typeof import("../../link/plan/plan-link.ts") = require("../../link/plan/plan-link.ts");
    return planLink(options, link, isDryRun);
  };
  registry.catchUpCopy = shareNextRun(async (topicId) => {
    const copies = await ports.clusterCopies?.catchUp([topicId], SCHEMAS_WAIT_MS).catch(ignoreTrouble);
    return copies !== undefined && copies.length > 0;
  });
}
