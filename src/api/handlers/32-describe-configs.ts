/**
 * DescribeConfigs (key 32), versions 1-4: topics, this broker, what is set for all brokers, groups, and subscriptions to client metrics. Values, sources, synonyms, types and documentation as Kafka
 * answers them. A setting that this server binds when it starts is read-only. Passwords, and settings of unknown names, are answered as null.
 * The loggers of a broker are in `broker-loggers.ts`. Members of tenants get the broker settings of `tenants/broker-settings.ts`.
 */

import type { SettingName } from "../../config/settings.ts";
import { fromStoredNames } from "../../config/sources/stored-names.ts";
import { getTopicValue } from "../../config/topic-settings.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { ErrorCodes, errorInfo } from "../../protocol/error-codes.ts";
import {
  type DescribeConfigsRequest,
  type DescribeConfigsResource,
  type DescribeConfigsResponse,
  type DescribeConfigsResult,
  describeConfigsApi,
  newDescribeConfigsResponse,
  newDescribeConfigsResult,
} from "../../protocol/messages/describe-configs.ts";
import { type ApiError, errorFieldsOf } from "../answers.ts";
import { describeLoggers, withRootLevel } from "../broker-loggers.ts";
import { invalidRequest } from "../config-alteration.ts";
import {
  type ConfigFields,
  describeBrokerConfigs,
  describeClientMetricsConfigs,
  describeClusterConfigs,
  describeGroupConfigs,
  describeTopicConfigs,
} from "../config-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { findConfigRefusal, PERMISSIONS } from "../permissions.ts";
import { readOnIfUnconfigured } from "../served-log.ts";
import { isShownToMembers } from "../tenants/broker-settings.ts";
import { Replicas } from "../topics/replicas.ts";
import { findTopicNameError } from "../topics/topic-names.ts";

const MIN_ISR = "min.insync.replicas";
const MIN_ISR_SETTINGS: ReadonlyMap<string, SettingName> = new Map([
  ["__transaction_state", "transaction.state.log.min.isr"],
  ["__share_group_state", "share.coordinator.state.topic.min.isr"],
]);

export class DescribeConfigsHandler extends BaseHandler<DescribeConfigsRequest, DescribeConfigsResponse> {
  readonly api = describeConfigsApi;
  readonly minVersion = 1;
  readonly maxVersion = 4;

  async handle(request: DescribeConfigsRequest, context: RequestContext): Promise<DescribeConfigsResponse> {
    await readOnIfUnconfigured(this.services.metadata, request.resources);
    return newDescribeConfigsResponse({ results: request.resources.map((resource) => this.#describe(resource, request, context)) });
  }

  #describe(resource: DescribeConfigsResource, request: DescribeConfigsRequest, context: RequestContext): DescribeConfigsResult {
    const { resourceType, resourceName } = resource;
    const configs = this.#listVisible(resource, context);
    if (!Array.isArray(configs)) return newDescribeConfigsResult({ resourceType, resourceName, ...errorFieldsOf(configs) });
    const wanted = resource.configurationKeys;
    const keys = wanted === null || wanted.length === 0 ? undefined : new Set(wanted);
    const selected = keys === undefined ? configs : configs.filter((config) => keys.has(config.name));
    return newDescribeConfigsResult({
      resourceType,
      resourceName,
      errorMessage: "",
      configs: selected.map((one) => describe(one, request)),
    });
  }

  #listVisible(resource: DescribeConfigsResource, context: RequestContext): ConfigFields[] | ApiError {
    const isMember = this.services.authorizer.findTenant(context.connection)?.isClosed === false;
    if (!isMember || resource.resourceType !== ConfigResourceType.BROKER)
      return findConfigRefusal(this.services, context, PERMISSIONS[32], resource) ?? this.#list(resource);
    const configs = this.#listBroker(resource.resourceName);
    return Array.isArray(configs) ? configs.filter(isShownToMembers) : configs;
  }

  #list({ resourceType, resourceName }: DescribeConfigsResource): ConfigFields[] | ApiError {
    const { config, metadata } = this.services;
    switch (resourceType) {
      case ConfigResourceType.TOPIC:
        return this.#listTopic(resourceName);
      case ConfigResourceType.BROKER:
        return this.#listBroker(resourceName);
      case ConfigResourceType.GROUP:
        if (resourceName === "") return invalidRequest("Group name must not be empty");
        return describeGroupConfigs(config, metadata.image.getConfigs(resourceType, resourceName));
      case ConfigResourceType.CLIENT_METRICS:
        if (resourceName === "") return invalidRequest("Client metrics subscription name must not be empty");
        return describeClientMetricsConfigs(metadata.image.getConfigs(resourceType, resourceName));
      case ConfigResourceType.BROKER_LOGGER:
        return describeLoggers(this.services, resourceName);
      default:
        return { code: ErrorCodes.INVALID_REQUEST, message: errorInfo(ErrorCodes.INVALID_REQUEST)?.message ?? null };
    }
  }

  #listTopic(name: string): ConfigFields[] | ApiError {
    const { metadata, config } = this.services;
    const nameError = findTopicNameError(name);
    if (nameError !== undefined) return { code: ErrorCodes.INVALID_TOPIC_EXCEPTION, message: nameError };
    const topic = metadata.image.getTopic(name);
    if (topic === undefined) return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: "" };
    return describeTopicConfigs(config, this.#capMinIsr(topic));
  }

  /**
   * The brokers give `__transaction_state` and `__share_group_state` their `min.insync.replicas`, also in a cluster that is smaller than that. It is reported as at most the number of replicas,
   * or Kafka's tools would call every such cluster unhealthy. Another value was set by a client, and is reported as it is.
   */
  #capMinIsr(topic: TopicView): ReadonlyMap<string, string> {
    const { metadata, config } = this.services;
    const stored = topic.configs.get(MIN_ISR);
    const setting = MIN_ISR_SETTINGS.get(topic.name);
    if (setting === undefined || stored !== config.get(setting)) return topic.configs;
    const listed = new Replicas(metadata.image, this.services.admin).describe(topic, 0).replicaNodes.length;
    return new Map(topic.configs).set(MIN_ISR, String(Math.min(getTopicValue(topic.configs, MIN_ISR, config), Math.max(1, listed))));
  }

  #listBroker(name: string): ConfigFields[] | ApiError {
    const { config, metadata } = this.services;
    const set = fromStoredNames(metadata.image.getConfigs(ConfigResourceType.BROKER, name));
    if (name === "") return describeClusterConfigs(config, set);
    if (!/^-?\d+$/.test(name)) return invalidRequest(`Broker id must be an integer, but it is: ${name}`);
    if (Number(name) === config.nodeId) return describeBrokerConfigs(config, set).map((fields) => withRootLevel(this.services, fields));
    return invalidRequest(`Unexpected broker id, expected ${config.nodeId} or empty string, but received ${name}`);
  }
}

function describe(fields: ConfigFields, request: DescribeConfigsRequest) {
  return {
    name: fields.name,
    value: fields.value,
    readOnly: fields.isReadOnly,
    configSource: fields.source,
    isSensitive: fields.isSensitive,
    synonyms: request.includeSynonyms ? fields.synonyms.map(({ name, value, source }) => ({ name, value, source })) : [],
    configType: fields.type,
    documentation: request.includeDocumentation ? fields.doc : null,
  };
}
