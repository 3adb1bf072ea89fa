/**
 * IncrementalAlterConfigs (key 44), versions 0-1.
 *
 * It sets, deletes, appends to and subtracts from individual configs. They can belong to a topic, this broker, all brokers (the name ""), a
 * group (KIP-339, KIP-1043) or a client metrics subscription (KIP-714). The response is sent when the change is in the metadata log. Only
 * the level of a broker logger is not stored (`broker-loggers.ts`). docs/configuration.md says what each config does in Weir.
 */
import { SETTINGS } from "../../config/settings.ts";
import { getTopicSetting } from "../../config/topic-settings.ts";
import { splitList } from "../../config/values.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import {
  type AlterableConfig,
  type AlterConfigsResource,
  type IncrementalAlterConfigsRequest,
  type IncrementalAlterConfigsResponse,
  incrementalAlterConfigsApi,
  newAlterConfigsResourceResponse,
  newIncrementalAlterConfigsResponse,
} from "../../protocol/messages/incremental-alter-configs.ts";
import type { ApiError } from "../answers.ts";
import { type Alteration, alterConfigs, findKeyError, getListDefault, invalidConfig, invalidRequest } from "../config-alteration.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "config" | "links" | "logLevel" | "logger" | "metadata" | "tenantGuard">;

/** The values of `configOperation` in an IncrementalAlterConfigs request, as in Kafka's AlterConfigOp.OpType. */
const Operation = { SET: 0, DELETE: 1, APPEND: 2, SUBTRACT: 3 } as const;
const OPERATION_NAMES = ["SET", "DELETE", "APPEND", "SUBTRACT"] as const;

export class IncrementalAlterConfigsHandler extends BaseHandler<Services, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse> {
  readonly api = incrementalAlterConfigsApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;

  async handle(
    { resources, validateOnly }: IncrementalAlterConfigsRequest,
    context: RequestContext,
  ): Promise<IncrementalAlterConfigsResponse> {
    const alterations = resources.map((resource) => this.#plan(resource));
    const answers = await alterConfigs(this.services, context, alterations, validateOnly);
    return newIncrementalAlterConfigsResponse({ responses: answers.map(newAlterConfigsResourceResponse) });
  }

  #plan(resource: AlterConfigsResource): Alteration {
    const { configs } = resource;
    const nulls = configs.filter(({ configOperation, value }) => configOperation !== Operation.DELETE && value === null);
    const keyError = findKeyError(configs, nulls);
    const unknown = configs.find(({ configOperation }) => configOperation < Operation.SET || configOperation > Operation.SUBTRACT);
    const error = keyError ?? (unknown && invalidRequest(`Unknown operations type ${unknown.configOperation}`));
    const loggerChanges =
      resource.resourceType === ConfigResourceType.BROKER_LOGGER && error === undefined
        ? configs.map(({ name, configOperation, value }) => ({ name, operation: OPERATION_NAMES[configOperation]!, value }))
        : undefined;
    return { resource, error, loggerChanges, edit: (current, type) => this.#edit(new Map(current), type, configs) };
  }

  #edit(settings: Map<string, string>, type: number, configs: readonly AlterableConfig[]): Map<string, string> | ApiError {
    for (const { name, configOperation, value } of configs) {
      if (configOperation === Operation.DELETE) settings.delete(name);
      else if (configOperation === Operation.SET) settings.set(name, value ?? "");
      else {
        const isAppend = configOperation === Operation.APPEND;
        const error = findListError(type, name, isAppend);
        if (error !== undefined) return error;
        const items = splitList(settings.get(name) ?? getListDefault(this.services, type, name));
        const named = (value ?? "").split(",");
        const edited = isAppend
          ? [...items, ...named.filter((item) => !items.includes(item))]
          : items.filter((item) => !named.includes(item));
        settings.set(name, edited.join(","));
      }
    }
    return settings;
  }
}

/** APPEND and SUBTRACT apply only to list configs. Broker configs have other error messages than the other resources. */
function findListError(type: number, name: string, isAppend: boolean): ApiError | undefined {
  if (type === ConfigResourceType.BROKER) {
    const setting = SETTINGS.get(name);
    if (setting === undefined) return invalidConfig(`Unknown config name: ${name}`);
    if (setting.type === "list") return undefined;
    return invalidConfig(`Config value ${isAppend ? "append" : "subtract"} is not allowed for config key: ${name}`);
  }
  if (type === ConfigResourceType.TOPIC && getTopicSetting(name)?.type === "list") return undefined;
  return invalidConfig(`Can't ${isAppend ? "APPEND" : "SUBTRACT"} to key ${name} because its type is not LIST.`);
}
