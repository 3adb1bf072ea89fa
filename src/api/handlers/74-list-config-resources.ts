/**
 * ListConfigResources (key 74), versions 0-1 (KIP-1142). It lists the names of all topics, brokers and broker loggers. Groups and client
 * metrics subscriptions are listed if they have configs of their own. Version 0 lists only the subscriptions.
 */

import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type ListConfigResourcesRequest,
  type ListConfigResourcesResponse,
  listConfigResourcesApi,
  newListConfigResourcesResponse,
} from "../../protocol/messages/list-config-resources.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "metadata">;

const ALL_TYPES: readonly number[] = Object.values(ConfigResourceType);

export class ListConfigResourcesHandler extends BaseHandler<Services, ListConfigResourcesRequest, Lazy<ListConfigResourcesResponse>> {
  readonly api = listConfigResourcesApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;

  handle({ resourceTypes }: ListConfigResourcesRequest, { apiVersion }: RequestContext): Lazy<ListConfigResourcesResponse> {
    if (resourceTypes.some((type) => !ALL_TYPES.includes(type))) {
      return newListConfigResourcesResponse({ errorCode: ErrorCodes.UNSUPPORTED_VERSION });
    }
    const asked =
      apiVersion === 0 ? [ConfigResourceType.CLIENT_METRICS] : resourceTypes.length === 0 ? ALL_TYPES : [...new Set(resourceTypes)];
    const { image } = this.services.metadata;
    const resources = asked
      .values()
      .flatMap((resourceType) => this.#list(image, resourceType).map((resourceName) => ({ resourceName, resourceType })));
    return { ...newListConfigResourcesResponse(), configResources: lazyList(resources, (resource) => resource) };
  }

  override refuse(_request: ListConfigResourcesRequest, { code }: ApiError): ListConfigResourcesResponse {
    return newListConfigResourcesResponse({ errorCode: code });
  }

  *#list(image: ImageView, resourceType: number): Generator<string> {
    switch (resourceType) {
      case ConfigResourceType.TOPIC:
        for (const topic of image.topics()) yield topic.name;
        return;
      case ConfigResourceType.BROKER:
      case ConfigResourceType.BROKER_LOGGER:
        for (const { nodeId } of image.brokers()) if (!image.isGone(nodeId)) yield String(nodeId);
        return;
      default:
        yield* image.configuredResources(resourceType);
    }
  }
}
