/**
 * AlterConfigs (key 33), versions 0-2: replaces all settings of a resource, so each config that the request omits returns to its default.
 * Older clients use it. See IncrementalAlterConfigs (key 44).
 */
import {
  type AlterConfigsRequest,
  type AlterConfigsResponse,
  alterConfigsApi,
  newAlterConfigsResourceResponse,
  newAlterConfigsResponse,
} from "../../protocol/messages/alter-configs.ts";
import { alterConfigs, findKeyError } from "../config-alteration.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "config" | "links" | "logLevel" | "logger" | "metadata" | "tenantGuard">;

export class AlterConfigsHandler extends BaseHandler<Services, AlterConfigsRequest, AlterConfigsResponse> {
  readonly api = alterConfigsApi;
  readonly minVersion = 0;
  readonly maxVersion = 2;

  async handle({ resources, validateOnly }: AlterConfigsRequest, context: RequestContext): Promise<AlterConfigsResponse> {
    const alterations = resources.map((resource) => {
      const { configs } = resource;
      const nulls = configs.filter(({ value }) => value === null);
      const error = findKeyError(configs, nulls);
      return { resource, error, edit: () => new Map(configs.map(({ name, value }) => [name, value ?? ""])) };
    });
    const answers = await alterConfigs(this.services, context, alterations, validateOnly);
    return newAlterConfigsResponse({ responses: answers.map(newAlterConfigsResourceResponse) });
  }
}
