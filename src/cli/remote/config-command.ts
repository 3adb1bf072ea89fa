/** `weir config`: what is set for a topic, a broker or a group, and changing it while everything runs. */
import { hideSecrets } from "../../base/hide-secrets.ts";
import { type ConfigResource, changeConfigs, readConfigs } from "../../client/admin/configs.ts";
import { findZoneWarning } from "../../client/admin/topic-zones.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { invalidValue, renderJson, renderTable, usage } from "../output.ts";
import { writeLine } from "../terminal.ts";
import type { BrokerSession } from "./broker-session.ts";

const RESOURCE_TYPES: Readonly<Record<string, number>> = {
  topic: ConfigResourceType.TOPIC,
  broker: ConfigResourceType.BROKER,
  group: ConfigResourceType.GROUP,
};
/** What all brokers are called here; Kafka's protocol names them with nothing. */
const ALL_BROKERS = "all";

interface Resource extends ConfigResource {
  readonly kind: string;
  readonly name: string;
}

function findResource(kind: string, name: string): Resource {
  const resourceType = RESOURCE_TYPES[kind];
  if (resourceType === undefined) throw invalidValue("<kind>", kind, "use topic, broker or group");
  return { kind, name, title: `${kind} ${name}`, resourceType, resourceName: kind === "broker" && name === ALL_BROKERS ? "" : name };
}

/** Without `showAll` only what is not Kafka's default. */
export async function describeConfig(session: BrokerSession, kind: string, name: string, showAll: boolean): Promise<number> {
  const { client, output, print } = session;
  const resource = findResource(kind, name);
  const all = await client.retrying(() => readConfigs(client, resource));
  const configs = all.filter((each) => showAll || each.source !== "default");
  const rows = configs.map((each) => [each.name, each.isSensitive ? "(hidden)" : each.value, each.source]);
  await print(output === "json" ? renderJson({ kind, name, configs }) : renderTable(["key", "value", "source"], rows));
  return 0;
}

export async function setConfigs(session: BrokerSession, kind: string, name: string, settings: readonly string[]): Promise<number> {
  const operations = settings.map((setting) => {
    const equals = setting.indexOf("=");
    if (equals <= 0) throw usage(`invalid setting: "${hideSecrets(setting)}"`, "write KEY=VALUE");
    return { key: setting.slice(0, equals).trim(), value: setting.slice(equals + 1) };
  });
  return alter(session, findResource(kind, name), operations);
}

/** Back to the default. */
export function unsetConfigs(session: BrokerSession, kind: string, name: string, keys: readonly string[]): Promise<number> {
  return alter(
    session,
    findResource(kind, name),
    keys.map((key) => ({ key, value: undefined })),
  );
}

async function alter(
  session: BrokerSession,
  resource: Resource,
  operations: readonly { readonly key: string; readonly value: string | undefined }[],
): Promise<number> {
  const { client, output, print } = session;
  const { kind, name } = resource;
  const changes = operations.map(({ key, value }) => [key, value ?? null] as const);
  await client.retrying(() => changeConfigs(client, resource, changes));
  const changed = Object.fromEntries(changes);
  const lines = operations.map(
    ({ key, value }) => `${kind} ${name}: ${key} ${value === undefined ? "is back to its default" : `= ${value}`}\n`,
  );
  await print(output === "json" ? renderJson({ kind, name, changed }) : lines.join(""));
  const warning =
    kind === "topic"
      ? await findZoneWarning(
          client,
          operations.map(({ key, value }) => [key, value]),
        )
      : undefined;
  if (warning !== undefined) writeLine(2, `warning: ${warning}`);
  return 0;
}
