/**
 * Tells a client that may write to a topic what it needs to write correctly. The client may lack READ, so this broker reads the sample
 * itself, and responds only with counts and forms. docs/decisions/0083-one-check-before-a-write.md has the reasons.
 */
import { getWriteSettings } from "../../config/topics/write-settings.ts";
import { WRITE_FACTS_CALL, type WriteFacts, type WriteFactsRequest } from "../../protocol/writes/write-facts.ts";
import { PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { getVisibility, type OwnService } from "./own-service.ts";
import type { SampleServices } from "./write-sample.ts";

type Services = Pick<ApiServices, "authorizer" | "config" | "metadata"> & SampleServices;

export const WRITE_FACTS_SERVICE: OwnService<Services, WriteFactsRequest, WriteFacts> = {
  call: WRITE_FACTS_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, { topicId, partitions }, context) {
    const topic = services.metadata.image.getTopicById(topicId);
    if (topic === undefined || topic.isInternal || !getVisibility(services, context, PERMISSIONS[0].topic)(topic.name))
      return { settings: {}, sample: null };
    const { readSample } = await import("./write-sample.ts");
    const wanted = [...new Set(partitions)].slice(0, topic.partitionCount);
    return { settings: getWriteSettings(services.config, topic.configs), sample: await readSample(services, topic, wanted, context) };
  },
};
