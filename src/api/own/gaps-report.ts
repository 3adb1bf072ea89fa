/** Reports the ranges of offsets in a topic that have no records, to a client that may describe the topic. It opens no partition's log. */
import { findGaps } from "../../partition/offset-gap.ts";
import { GAPS_CALL, type GapsReport, type GapsRequest } from "../../protocol/topics/gaps-call.ts";
import type { ApiServices } from "../services.ts";
import { getVisibility, type OwnService } from "./own-service.ts";

type Services = Pick<ApiServices, "authorizer" | "metadata" | "partitions">;

export const GAPS_SERVICE: OwnService<Services, GapsRequest, GapsReport> = {
  call: GAPS_CALL,
  permission: "per-resource",
  isBare: true,
  answer(services, { topicId, partitions }, context) {
    const { image } = services.metadata;
    const topic = image.getTopicById(topicId);
    if (topic === undefined || !getVisibility(services, context)(topic.name)) return { partitions: [] };
    return {
      partitions: [...new Set(partitions)].flatMap((partition) => {
        const view = image.getPartition(topicId, partition);
        const gaps = view && findGaps(services.partitions.find(topicId, partition), view);
        return gaps === undefined ? [] : [[partition, gaps] as const];
      }),
    };
  },
};
