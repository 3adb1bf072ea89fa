/**
 * StreamsGroupTopologyDescriptionUpdate (key 93), version 0 (KIP-1331).
 *
 * A member of a streams group sends the nodes of its topology, so that StreamsGroupDescribe can show them. The request is served only if
 * `group.streams.topology.description.plugin.class` names Kafka's in-memory plugin. The coordinator keeps the description in memory.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newStreamsGroupTopologyDescriptionUpdateResponse,
  streamsGroupTopologyDescriptionUpdateApi,
  type TopologyDescription,
  type StreamsGroupTopologyDescriptionUpdateRequest as UpdateRequest,
  type StreamsGroupTopologyDescriptionUpdateResponse as UpdateResponse,
} from "../../protocol/messages/streams-group-topology-description-update.ts";
import { type ErrorFields, groupErrorCode, isBlank } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { describeError, findStreamsUnserved, keepsTopologyDescriptions } from "../streams-answers.ts";

type Services = Pick<ApiServices, "authorizer" | "config" | "groups" | "metadata">;

const SOURCE = 1;
const PROCESSOR = 2;
const SINK = 3;
/** The maximum length of a Kafka Streams topology description, as JSON. It bounds the memory that one group takes. */
const MAX_DESCRIPTION_LENGTH = 2 ** 21;

export class StreamsGroupTopologyDescriptionUpdateHandler extends BaseHandler<Services, UpdateRequest, UpdateResponse> {
  readonly api = streamsGroupTopologyDescriptionUpdateApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  async handle(request: UpdateRequest, context: RequestContext): Promise<UpdateResponse> {
    const error = findStreamsUnserved(this.services) ?? this.#findError(request, context);
    if (error !== undefined) return newStreamsGroupTopologyDescriptionUpdateResponse(error);
    const { groupId, memberId, topologyEpoch, topologyDescription } = request;
    const refusal = await this.services.groups.ask(groupId, (kinds) =>
      kinds.streams.keepDescription(groupId, memberId, topologyEpoch, topologyDescription),
    );
    return newStreamsGroupTopologyDescriptionUpdateResponse(describeError(groupErrorCode(refusal?.error), refusal?.message));
  }

  #findError({ groupId, memberId, topologyDescription }: UpdateRequest, context: RequestContext): ErrorFields | undefined {
    const { group } = PERMISSIONS[93];
    if (!isAllowed(this.services, context, group, groupId)) return describeError(group.refusal);
    if (!keepsTopologyDescriptions(this.services))
      return describeError(ErrorCodes.UNSUPPORTED_VERSION, "The broker has no streams group topology description plugin configured.");
    if (isBlank(memberId)) return describeError(ErrorCodes.INVALID_REQUEST, "MemberId can't be empty.");
    if (isBlank(groupId)) return describeError(ErrorCodes.INVALID_REQUEST, "GroupId can't be empty.");
    const flaw = findFlaw(topologyDescription);
    if (flaw !== undefined) return describeError(ErrorCodes.INVALID_REQUEST, flaw);
    if (JSON.stringify(topologyDescription).length <= MAX_DESCRIPTION_LENGTH) return undefined;
    return describeError(ErrorCodes.STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED, "The description of the topology is larger than 2 MiB.");
  }
}

function findFlaw({ subtopologies, globalStores }: TopologyDescription): string | undefined {
  const nodes = [...subtopologies.flatMap((part) => part.nodes), ...globalStores.flatMap(({ source, processor }) => [source, processor])];
  const unknown = nodes.find(({ nodeType }) => nodeType < SOURCE || nodeType > SINK);
  if (unknown !== undefined) return `Unknown topology node type: ${unknown.nodeType}`;
  const isComplete = globalStores.every(({ source, processor }) => source.nodeType === SOURCE && processor.nodeType === PROCESSOR);
  return isComplete ? undefined : "Global store must be composed of a source and a processor node.";
}
