/** Constructs the controller of cluster links, and the handler of `weir link` commands. */
import { planTopic } from "../../api/topics/topic-creation.ts";
import { LinkAdmin } from "../../link/admin/link-admin.ts";
import { LinkController } from "../../link/controller/link-controller.ts";
import type { LinkPorts } from "../../link/link-services.ts";
import type { NewTopic } from "../../metadata/cluster-metadata.ts";
import type { ServingParts } from "../parts.ts";
import type { Services } from "../services.ts";

export function wireLinkController({ config, world, metadata, peers }: ServingParts, ports: LinkPorts, services: Services): LinkAdmin {
  const { clock, random, logger, metrics, onBug } = world;
  const common = { clock, random, logger, metadata, ports };
  const findTopicError = (topic: NewTopic): string | undefined => {
    const configs = [...topic.configs].map(([name, value]) => ({ name, value }));
    const planned = planTopic({ config, metadata }, { ...topic, assignments: [], configs }, { isVisible: () => false });
    return "code" in planned ? (planned.message ?? `error ${planned.code}`) : undefined;
  };
  const linkController = services.add("handed-over", new LinkController({ ...common, config, metrics, onBug, peers, findTopicError }));
  return new LinkAdmin({ ...common, askLinkController: linkController.ask });
}
