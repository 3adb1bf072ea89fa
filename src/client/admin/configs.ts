/** Reads and changes the settings of a topic, a broker or a group. Each function tries once, and rejects with a Trouble. */

import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { describeConfigsApi, newDescribeConfigsRequest, newDescribeConfigsResource } from "../../protocol/messages/describe-configs.ts";
import {
  type AlterableConfig,
  incrementalAlterConfigsApi,
  newAlterableConfig,
  newAlterConfigsResource,
  newIncrementalAlterConfigsRequest,
} from "../../protocol/messages/incremental-alter-configs.ts";
import type { ClientConnection } from "../client-connection.ts";
import { expectSuccess } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { type Need, task } from "../plain-errors.ts";
import { toKafkaValue } from "./setting-values.ts";

/** The names for the values of ConfigSource in a DescribeConfigs response. */
const SOURCES: Readonly<Record<number, string>> = {
  1: "topic",
  2: "dynamic broker",
  3: "dynamic default",
  4: "static broker",
  5: "default",
  6: "broker logger",
  8: "group",
};
export const nameSource = (configSource: number): string => SOURCES[configSource] ?? `source ${configSource}`;

const Operation = { SET: 0, DELETE: 1, APPEND: 2, SUBTRACT: 3 } as const;

export interface ConfigResource {
  /** The resource's name in messages, such as "topic orders". */
  readonly title: string;
  readonly resourceType: number;
  readonly resourceName: string;
}

export function topicResource(name: string): ConfigResource {
  return { title: `topic ${name}`, resourceType: ConfigResourceType.TOPIC, resourceName: name };
}

/** Changes to settings, as pairs of name and new value. A null value resets the setting to its default. */
export type SettingChanges = readonly (readonly [string, string | null])[];

export interface DescribedConfig {
  readonly name: string;
  readonly value: string | null;
  readonly source: string;
  readonly isSensitive: boolean;
  readonly isReadOnly: boolean;
}

/**
 * Returns the connection for a request about a resource's settings. That is the broker itself for one broker's settings, and otherwise any
 * broker.
 */
function connect(client: KafkaClient, { resourceType, resourceName }: ConfigResource) {
  return resourceType === ConfigResourceType.BROKER && /^\d{1,9}$/.test(resourceName) ? client.broker(Number(resourceName)) : client.any();
}

function needOn({ resourceType, resourceName }: ConfigResource, operation: Need[0]): Need {
  if (resourceType === ConfigResourceType.TOPIC) return [operation, "topic", resourceName];
  return resourceType === ConfigResourceType.GROUP ? [operation, "group", resourceName] : [operation, "cluster"];
}

/**
 * Sends one DescribeConfigs request. The resources' error codes are left to the caller. A null `configurationKeys` requests all settings.
 */
export async function describeConfigs(
  connection: ClientConnection,
  resourceType: number,
  names: readonly string[],
  configurationKeys: string[] | null = null,
) {
  const resources = names.map((resourceName) => newDescribeConfigsResource({ resourceType, resourceName, configurationKeys }));
  return (await connection.request(describeConfigsApi, newDescribeConfigsRequest({ resources }))).results;
}

/** Returns the settings, sorted by name. */
export async function readConfigs(client: KafkaClient, resource: ConfigResource): Promise<readonly DescribedConfig[]> {
  const { title, resourceType, resourceName } = resource;
  const [answer] = await describeConfigs(await connect(client, resource), resourceType, [resourceName]);
  expectSuccess(answer, task(title, `see the settings of ${title}`, needOn(resource, "DESCRIBE_CONFIGS")));
  return (answer?.configs ?? [])
    .map((each) => ({
      name: each.name,
      value: each.isSensitive ? null : each.value,
      source: nameSource(each.configSource),
      isSensitive: each.isSensitive,
      isReadOnly: each.readOnly,
    }))
    .sort((left, right) => (left.name < right.name ? -1 : 1));
}

/** Applies all of the changes, or none. With `validateOnly`, it only checks them. */
export async function changeConfigs(
  client: KafkaClient,
  resource: ConfigResource,
  changes: SettingChanges,
  validateOnly = false,
): Promise<void> {
  const configs = changes.map(([name, value]) =>
    newAlterableConfig({
      name,
      value: value && toKafkaValue(name, value),
      configOperation: value === null ? Operation.DELETE : Operation.SET,
    }),
  );
  await alterConfigs(client, resource, configs, validateOnly);
}

/** Adds or removes items of a list setting. The broker edits the list, so concurrent changes by others are not lost. */
export function changeListConfig(
  client: KafkaClient,
  resource: ConfigResource,
  name: string,
  operation: "APPEND" | "SUBTRACT",
  items: readonly string[],
): Promise<void> {
  return alterConfigs(client, resource, [newAlterableConfig({ name, value: items.join(), configOperation: Operation[operation] })], false);
}

async function alterConfigs(
  client: KafkaClient,
  resource: ConfigResource,
  configs: AlterableConfig[],
  validateOnly: boolean,
): Promise<void> {
  const { title, resourceType, resourceName } = resource;
  const resources = [newAlterConfigsResource({ resourceType, resourceName, configs })];
  const request = newIncrementalAlterConfigsRequest({ resources, validateOnly });
  const [answer] = (await (await connect(client, resource)).request(incrementalAlterConfigsApi, request)).responses;
  expectSuccess(
    answer,
    task(`the settings of ${title} were not changed`, `change the settings of ${title}`, needOn(resource, "ALTER_CONFIGS")),
  );
}
