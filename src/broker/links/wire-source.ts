/**
 * Constructs three parts of cluster links:
 * - the clients that connect to source clusters.
 * - the function that plans a new link.
 * - a hook that lets the schema registry wait until the copy of its topic has caught up with the source.
 */
import { ignoreTrouble } from "../../base/trouble.ts";
import { shareNextRun } from "../../base/waits/share-next-run.ts";
import { readAuthorizerSettings } from "../../config/security/authorizer-settings.ts";
import { translateSettings } from "../../link/controller/copied-settings.ts";
import type { ClusterCopies } from "../../link/link-ports.ts";
import type { LinkPorts } from "../../link/link-services.ts";
import type { PlanOptions } from "../../link/plan/plan-link.ts";
import { ReachCheck } from "../../link/plan/reach-check.ts";
import type { HomeBucket } from "../../link/source/home-bucket.ts";
import { LinkSources } from "../../link/source/link-sources.ts";
import type { Registry } from "../../registry/registry.ts";
import type { ServingParts } from "../parts.ts";
import type { Security } from "../wire-security.ts";

const SCHEMAS_WAIT_MS = 4_000;

export function wireSources({ world, config, metadata }: ServingParts, home: HomeBucket): LinkSources {
  const ownClusterId = metadata.image.clusterId;
  return new LinkSources({ ...world, nodeId: config.nodeId, directory: config.get("link.dir"), ownClusterId, home });
}

export function wirePlan(
  { config, metadata, peers, security }: ServingParts & { readonly security: Security },
  sources: LinkSources,
): LinkPorts["plan"] {
  const listBrokers = (): number[] => metadata.image.brokers().flatMap(({ nodeId, isFenced }) => (isFenced ? [] : [nodeId]));
  const reach = new ReachCheck({ nodeId: config.nodeId, peers, sources, listBrokers });
  const options: PlanOptions = {
    metadata,
    sources,
    authorizerSettings: readAuthorizerSettings(config),
    hasUser: (name) => security.credentials.has(name),
    translate: (settings) => translateSettings(config, settings),
    checkReach: (link) => reach.check(link),
    getBackfillLimit: () => ({ brokerCount: listBrokers().length, bytesPerSecond: config.getNumber("link.bytes.per.second") }),
  };
  return (link, isDryRun) => {
    const { planLink }: typeof import("../../link/plan/plan-link.ts") = require("../../link/plan/plan-link.ts");
    return planLink(options, link, isDryRun);
  };
}

export function wireSchemas(registry: Registry, clusterCopies: ClusterCopies): void {
  registry.catchUpCopy = shareNextRun(async (topicId: string) => {
    const copies = await clusterCopies.catchUp([topicId], SCHEMAS_WAIT_MS).catch(ignoreTrouble);
    return copies !== undefined && copies.length > 0;
  });
}
