/**
 * DescribeConfigs (key 32), versions 1-4.
 *
 * It describes the configs of topics, of this broker, of all brokers, of groups, and of client metrics subscriptions. Values, sources,
 * synonyms, types and documentation are as Kafka returns them. A config that the broker reads only at startup is read-only. Passwords, and
 * configs with unknown names, are returned as null. `broker-loggers.ts` describes a broker's loggers. A tenant's users see only the broker
 * configs in `tenants/broker-settings.ts`.
 */

import type { SettingName } from "../../config/settings.ts";
import { fromStoredNames } from "../../config/sources/stored-names.ts";
import { getTopicValue } from "../../config/topic-settings.ts";
import { findTopicNameError, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from "../../config/topics/topic-names.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { ErrorCodes, errorInfo } from "../../protocol/error-codes.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type DescribeConfigsRequest,
  type DescribeConfigsResource,
  type DescribeConfigsResourceResult,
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
  describeTopicDefaults,
  type TopicDefaults,
} from "../config-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { TopicConfigLists } from "../listings/topic-config-lists.ts";
import { findConfigRefusal, PERMISSIONS } from "../permissions.ts";
import { readOnIfAnyUnknown } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import { Replicas } from "../topics/replicas.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "config" | "logLevel" | "metadata" | "tenantGuard">;

const MIN_ISR = "min.insync.replicas";
const MIN_ISR_SETTINGS: ReadonlyMap<string, SettingName> = new Map([
  [TRANSACTIONS_TOPIC, "transaction.state.log.min.isr"],
  [SHARE_STATE_TOPIC, "share.coordinator.state.topic.min.isr"],
]);

/** The state that is shared while one DescribeConfigs response is built. */
interface Listing {
  readonly request: DescribeConfigsRequest;
  readonly context: RequestContext;
  readonly image: ImageView;
  /** The entries for a topic that overrides no config. They are computed when the first topic of the request is described. */
  defaults?: TopicDefaults;
  readonly topicLists: TopicConfigLists<DescribeConfigsResourceResult>;
}

export class DescribeConfigsHandler extends BaseHandler<Services, DescribeConfigsRequest, Lazy<DescribeConfigsResponse>> {
  readonly api = describeConfigsApi;
  readonly minVersion = 1;
  readonly maxVersion = 4;

  async handle(request: DescribeConfigsRequest, context: RequestContext): Promise<Lazy<DescribeConfigsResponse>> {
    await readOnIfAnyUnknown(this.services, context, request.resources, ({ resourceType, resourceName }) =>
      resourceType === ConfigResourceType.TOPIC ? resourceName : undefined,
    );
    const listing: Listing = { request, context, image: this.services.metadata.image, topicLists: new TopicConfigLists() };
    return { ...newDescribeConfigsResponse(), results: lazyList(request.resources, (resource) => this.#describe(resource, listing)) };
  }

  #describe(resource: DescribeConfigsResource, listing: Listing): Lazy<DescribeConfigsResult> {
    const { resourceType, resourceName } = resource;
    const configs =
      resourceType === ConfigResourceType.TOPIC ? this.#describeTopic(resource, listing) : this.#describeOther(resource, listing);
    if ("code" in configs) return newDescribeConfigsResult({ resourceType, resourceName, ...errorFieldsOf(configs) });
    return { errorCode: ErrorCodes.NONE, errorMessage: "", resourceType, resourceName, configs };
  }

  #describeTopic(resource: DescribeConfigsResource, listing: Listing): Lazy<DescribeConfigsResult>["configs"] | ApiError {
    const { request, context, image, topicLists } = listing;
    const refusal = findConfigRefusal(this.services, context, PERMISSIONS[32], resource);
    if (refusal !== undefined) return refusal;
    const nameError = findTopicNameError(resource.resourceName);
    if (nameError !== undefined) return { code: ErrorCodes.INVALID_TOPIC_EXCEPTION, message: nameError };
    const topic = image.getTopic(resource.resourceName);
    if (topic === undefined) return { code: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, message: "" };
    listing.defaults ??= describeTopicDefaults(this.services.config);
    const { defaults } = listing;
    const own = this.#capMinIsr(topic, image);
    return topicLists.get(own, resource.configurationKeys, () => select(describeTopicConfigs(defaults, own), resource, request));
  }

  #describeOther(resource: DescribeConfigsResource, listing: Listing): DescribeConfigsResourceResult[] | ApiError {
    const configs = this.#listVisible(resource, listing);
    return Array.isArray(configs) ? select(configs, resource, listing.request) : configs;
  }

  #listVisible(resource: DescribeConfigsResource, { context, image }: Listing): ConfigFields[] | ApiError {
    const isMember = this.services.authorizer.findTenant(context.connection)?.isClosed === false;
    if (!isMember || resource.resourceType !== ConfigResourceType.BROKER)
      return findConfigRefusal(this.services, context, PERMISSIONS[32], resource) ?? this.#list(resource, image);
    const configs = this.#listBroker(resource.resourceName, image);
    return Array.isArray(configs) ? configs.filter((each) => this.services.tenantGuard.isShownToMembers(each)) : configs;
  }

  #list({ resourceType, resourceName }: DescribeConfigsResource, image: ImageView): ConfigFields[] | ApiError {
    const { config } = this.services;
    switch (resourceType) {
      case ConfigResourceType.BROKER:
        return this.#listBroker(resourceName, image);
      case ConfigResourceType.GROUP:
        if (resourceName === "") return invalidRequest("Group name must not be empty");
        return describeGroupConfigs(config, image.getConfigs(resourceType, resourceName));
      case ConfigResourceType.CLIENT_METRICS:
        if (resourceName === "") return invalidRequest("Client metrics subscription name must not be empty");
        return describeClientMetricsConfigs(image.getConfigs(resourceType, resourceName));
      case ConfigResourceType.BROKER_LOGGER:
        return describeLoggers(this.services, resourceName);
      default:
        return { code: ErrorCodes.INVALID_REQUEST, message: errorInfo(ErrorCodes.INVALID_REQUEST)?.message ?? null };
    }
  }

  /**
   * Returns a topic's configs, with `min.insync.replicas` capped at the number of replicas for `__transaction_state` and
   * `__share_group_state`. Brokers create these topics with the configured value, even in a cluster with fewer brokers. Without the cap,
   * Kafka's tools would report every such cluster as unhealthy. A value that a client has set is reported unchanged.
   */
  #capMinIsr(topic: TopicView, image: ImageView): ReadonlyMap<string, string> {
    const { config } = this.services;
    const stored = topic.configs.get(MIN_ISR);
    const setting = MIN_ISR_SETTINGS.get(topic.name);
    if (setting === undefined || stored !== config.get(setting)) return topic.configs;
    const listed = new Replicas(image, this.services).describe(topic, 0).replicaNodes.length;
    return new Map(topic.configs).set(MIN_ISR, String(Math.min(getTopicValue(topic.configs, MIN_ISR, config), Math.max(1, listed))));
  }

  #listBroker(name: string, image: ImageView): ConfigFields[] | ApiError {
    const { config } = this.services;
    const set = fromStoredNames(image.getConfigs(ConfigResourceType.BROKER, name));
    if (name === "") return describeClusterConfigs(config, set);
    if (!/^-?\d+$/.test(name)) return invalidRequest(`Broker id must be an integer, but it is: ${name}`);
    if (Number(name) === config.nodeId) return describeBrokerConfigs(config, set).map((fields) => withRootLevel(this.services, fields));
    return invalidRequest(`Unexpected broker id, expected ${config.nodeId} or empty string, but received ${name}`);
  }
}

function select(configs: readonly ConfigFields[], { configurationKeys: wanted }: DescribeConfigsResource, request: DescribeConfigsRequest) {
  const keys = wanted === null || wanted.length === 0 ? undefined : new Set(wanted);
  const selected = keys === undefined ? configs : configs.filter((config) => keys.has(config.name));
  return selected.map((one) => describe(one, request));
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
