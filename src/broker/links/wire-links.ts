/** Constructs what a broker does for cluster links, which copy topics from another Kafka cluster. */

import { planTopic } from "../../api/topics/topic-creation.ts";
import { findUndeleteBlocker } from "../../api/topics/topic-undelete.ts";
import { messageOf } from "../../base/trouble.ts";
import { ControllerLinkEditor } from "../../controller/links/controller-link-editor.ts";
import { LinkAdmin } from "../../link/admin/link-admin.ts";
import { LinkController } from "../../link/controller/link-controller.ts";
import { FollowingTimes } from "../../link/copy/following-times.ts";
import { OwnedCopies } from "../../link/copy/owned-copies.ts";
import { PeerCopies } from "../../link/copy/peer-copies.ts";
import { forwardLetters } from "../../link/forward/dead-letters.ts";
import { FormerOwners } from "../../link/forward/former-owners.ts";
import { Forwarder } from "../../link/forward/forwarder.ts";
import type { LinkPorts, LinkServices } from "../../link/link-services.ts";
import { PermissionsTask } from "../../link/permissions/permissions-task.ts";
import { Resync } from "../../link/resync/resync-command.ts";
import { SchemasTask } from "../../link/schemas/schemas-task.ts";
import { HomeBucket } from "../../link/source/home-bucket.ts";
import type { NewTopic } from "../../metadata/cluster-metadata.ts";
import type { LinkEditor } from "../../metadata/links/link-edits.ts";
import { readBucketIdentity } from "../../metadata/log/bucket-identity.ts";
import type { Registry } from "../../registry/registry.ts";
import { type ServingParts, toCommonOptions } from "../parts.ts";
import type { Services } from "../services.ts";
import type { TablePorts } from "../tables/wire-tables.ts";
import type { Cluster } from "../wire-cluster.ts";
import type { Coordinators } from "../wire-coordinators.ts";
import type { Security } from "../wire-security.ts";
import { wireGroups } from "./wire-groups.ts";
import { wirePlan, wireSchemas, wireSources } from "./wire-source.ts";

export interface LinkInputs extends ServingParts {
  readonly cluster: Cluster;
  readonly security: Security;
  readonly coordinators: Coordinators;
  readonly registry: Registry;
  readonly tables: Pick<TablePorts, "loadOwn">;
}

const PEERS_DEADLINE_MS = 10_000;

/** Constructs the services of cluster links. Those that run in the background are added to `services`. */
export function wireLinks(inputs: LinkInputs, services: Services): LinkServices {
  const { world, config, metadata, owned, peers, security, registry } = inputs;
  const editor = new ControllerLinkEditor(metadata);
  const common = { ...toCommonOptions(inputs), editor };
  const { objectStore } = config;
  const readBucket = () => readBucketIdentity(inputs.store, world.listBucketNames?.(objectStore) ?? [objectStore.name]);
  const home = new HomeBucket({ metadata, editor, readBucket });
  const sources = wireSources(inputs, home);
  const localCopies = services.add("answered", new OwnedCopies({ ...common, sources }));
  const clusterCopies = new PeerCopies({ ...common, owned: localCopies, peers });
  const followingTimes = new FollowingTimes({ ...common, copies: clusterCopies });
  const forwarder = services.add("ended", new Forwarder({ ...world, metadata, sources, copies: localCopies }));
  new FormerOwners({ ...world, nodeId: config.nodeId, metadata, ownership: owned.ownership, peers, forwarder });
  owned.handOver.beforeFreeze((partitions) => forwarder.holdForMove(partitions));
  inputs.coordinators.deadLetters.forwardWith(forwardLetters(forwarder, metadata));
  const groups = wireGroups(inputs, { sources, clusterCopies }, services);
  const permissions = new PermissionsTask({ metadata, editor, authorizer: security.authorizer, logger: world.logger });
  const resync = new Resync({ ...common, peers, sources, loadTable: inputs.tables.loadOwn });
  wireSchemas(registry, clusterCopies);
  const schemas = new SchemasTask({ ...common, registry });
  const ports: LinkPorts = {
    sources,
    permissions,
    tasks: [followingTimes, groups, resync, schemas, home],
    readBucket,
    clusterCopies,
    switchedGroups: schemas.extend(groups),
    plan: wirePlan(inputs, sources),
    resync: (link, patterns, acceptsLoss) => resync.run(link, patterns, acceptsLoss),
    prepareUndelete: (topicIds) => prepareUndelete(inputs, topicIds),
  };
  return { commands: wireLinkController(inputs, editor, ports, services), forwarder };
}

/** Returns the handler of `weir link` commands. */
function wireLinkController(
  { config, world, metadata, tenants, peers, security }: LinkInputs,
  editor: LinkEditor,
  ports: LinkPorts,
  services: Services,
): LinkAdmin {
  const { clock, random, logger, metrics, onBug } = world;
  const common = { clock, random, logger, metadata, editor, ports };
  const findTopicError = (topic: NewTopic): string | undefined => {
    const configs = [...topic.configs].map(([name, value]) => ({ name, value }));
    const planned = planTopic({ config, metadata, tenants }, { ...topic, assignments: [], configs }, { isVisible: () => false });
    return "code" in planned ? (planned.message ?? `error ${planned.code}`) : undefined;
  };
  const options = { ...common, config, metrics, onBug, peers, findTopicError, authorizer: security.authorizer };
  const linkController = services.add("handed-over", new LinkController(options));
  return new LinkAdmin({ ...common, askLinkController: linkController.ask });
}

async function prepareUndelete(inputs: LinkInputs, topicIds: readonly string[]): Promise<string | undefined> {
  const describeFailure = (error: unknown) => `The newest records could not be uploaded for an undeletion: ${messageOf(error)}`;
  return (
    findUndeleteBlocker(inputs) ?? inputs.cluster.admin.uploadTopics(topicIds, PEERS_DEADLINE_MS).then(() => undefined, describeFailure)
  );
}
