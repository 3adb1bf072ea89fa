/**
 * DescribeCluster (key 60), versions 0-2. It lists the brokers' addresses for the listener that received the request. From v2, it includes
 * fenced brokers on request. Weir has no controller endpoints. Tagged fields of this request also carry Weir's own admin calls
 * (`own/own-calls.ts`).
 */

import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type DescribeClusterRequest,
  type DescribeClusterResponse,
  describeClusterApi,
  newDescribeClusterResponse,
} from "../../protocol/messages/describe-cluster.ts";
import { OWN_ADDRESSES } from "../../protocol/own-tags.ts";
import { type ApiError, findClientEndpoint, findEndpoint } from "../answers.ts";
import { listClusterOperations } from "../authorized-operations.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { type OwnHandler, startReport } from "../own/own-service.ts";
import { isAllowedOnCluster, PERMISSIONS, refusalOf } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "addresses" | "admin" | "authorizer" | "clock" | "metadata">;

const BROKER_ENDPOINTS = 1;
const CONTROLLER_ENDPOINTS = 2;

export class DescribeClusterHandler extends BaseHandler<Services, DescribeClusterRequest, DescribeClusterResponse> {
  readonly api = describeClusterApi;
  readonly minVersion = 0;
  readonly maxVersion = 2;
  readonly #ownHandlers: readonly OwnHandler[];

  constructor(services: Services, ownHandlers: readonly OwnHandler[]) {
    super(services);
    this.#ownHandlers = ownHandlers;
  }

  async handle(request: DescribeClusterRequest, context: RequestContext): Promise<DescribeClusterResponse> {
    const { image } = this.services.metadata;
    const { endpointType } = request;
    if (endpointType === CONTROLLER_ENDPOINTS) {
      const errorMessage = "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER";
      return newDescribeClusterResponse({ errorCode: ErrorCodes.MISMATCHED_ENDPOINT_TYPE, errorMessage });
    }
    if (endpointType !== BROKER_ENDPOINTS) {
      const errorMessage = `Unsupported endpoint type ${endpointType}`;
      return newDescribeClusterResponse({ errorCode: ErrorCodes.UNSUPPORTED_ENDPOINT_TYPE, errorMessage });
    }
    for (const own of this.#ownHandlers) {
      const { call, permission, isBare } = own;
      const ownRequest = call.request.read(request);
      if (ownRequest === undefined) continue;
      if (permission !== "per-resource" && !isAllowedOnCluster(this.services, context, permission)) return refuse(refusalOf(permission));
      const response = isBare ? newDescribeClusterResponse({ clusterId: image.clusterId }) : this.#describe(request, context);
      const answer = await own.answer(ownRequest, context);
      if (answer === undefined) return response;
      if ("code" in answer) return refuse(answer);
      return { ...response, unknownTaggedFields: await call.answer.writeInSlices(answer, startReport(this.services)) };
    }
    return this.#describe(request, context);
  }

  #describe(request: DescribeClusterRequest, context: RequestContext): DescribeClusterResponse {
    const { image } = this.services.metadata;
    const { controllerNodeId: controllerId } = this.services.admin;
    const response = newDescribeClusterResponse({ clusterId: image.clusterId, controllerId });
    const wantsOwn = OWN_ADDRESSES.read(request) !== undefined;
    for (const broker of image.brokers()) {
      const isFenced = broker.isFenced || this.services.admin.isDown(broker.nodeId);
      if (isFenced && (context.apiVersion < 2 || !request.includeFencedBrokers || image.isGone(broker.nodeId))) continue;
      const endpoint = wantsOwn
        ? findEndpoint(broker, context.connection.listenerName)
        : findClientEndpoint(this.services, broker, context);
      if (endpoint === undefined) continue;
      response.brokers.push({
        brokerId: broker.nodeId,
        host: endpoint.host,
        port: endpoint.port,
        rack: broker.rack ?? null,
        isFenced,
      });
    }
    if (request.includeClusterAuthorizedOperations) {
      response.clusterAuthorizedOperations = listClusterOperations(this.services, context, PERMISSIONS[60].reports);
    }
    return response;
  }
}

function refuse({ code: errorCode, message: errorMessage }: ApiError): DescribeClusterResponse {
  return newDescribeClusterResponse({ errorCode, errorMessage });
}
