/** `weir schema config`, `mode` and `adopt`. */

import { invalidValue, usage } from "../../../base/trouble.ts";
import { changeConfigs } from "../../../client/admin/configs.ts";
import { SCHEMAS_TOPIC } from "../../../config/topics/topic-names.ts";
import { REGISTRY_SETTING } from "../../../metadata/registry-notes.ts";
import { ConfigResourceType } from "../../../protocol/config-resource.ts";
import { LEVELS, MODES } from "../../../protocol/registry-request.ts";
import { POLICIES } from "../../../schema/schema.ts";
import { renderJson, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { openRegistry } from "./open-registry.ts";

export interface ConfigRequest {
  readonly compatibility?: string;
  readonly policy?: string;
  readonly normalize?: string;
  readonly alias?: string;
  readonly reset: boolean;
}

export interface ModeRequest {
  readonly set?: string;
  readonly force: boolean;
  readonly reset: boolean;
}

function choose(option: string, text: string, known: readonly string[]): string {
  const found = known.find((each) => each.toUpperCase() === text.toUpperCase().replaceAll("-", "_"));
  if (found === undefined) throw invalidValue(option, text, `use one of ${known.join(", ")}`);
  return found;
}

/**
 * Returns the subject, or "" for the whole registry if none is named. An empty argument is rejected, so that an unset variable in a script
 * cannot change the whole registry.
 */
function toScope(subject: string | undefined): string {
  if (subject === "") throw invalidValue("[subject]", "", "name a subject, or leave it out for the whole registry");
  return subject ?? "";
}

async function printSettings({ output, print }: BrokerSession, inForce: object, own: object): Promise<void> {
  const rows = Object.entries(inForce).map(([name, value]) => ({ name, value, inherited: !Object.hasOwn(own, name) }));
  const cells = rows.map(({ name, value, inherited }) => [name, typeof value === "string" ? value : JSON.stringify(value), inherited]);
  await print(output === "json" ? renderJson(rows) : renderTable(["name", "value", "inherited"], cells));
}

export async function configure(session: BrokerSession, subject: string | undefined, request: ConfigRequest): Promise<void> {
  const scope = toScope(subject);
  const registry = openRegistry(session);
  const { compatibility, policy, normalize, alias, reset } = request;
  const changes = {
    compatibilityLevel: compatibility === undefined ? undefined : choose("--compatibility", compatibility, LEVELS),
    compatibilityPolicy: policy === undefined ? undefined : choose("--policy", policy, POLICIES),
    normalize: normalize === undefined ? undefined : choose("--normalize", normalize, ["true", "false"]) === "true",
    alias,
  };
  const isChanged = Object.values(changes).some((value) => value !== undefined);
  if (reset && isChanged) throw usage("--reset cannot be combined with a setting", "run the command once for each");
  if (reset) await registry.reset("config", scope);
  if (isChanged) await registry.setConfig(scope, changes);
  const own = await registry.readConfig(scope);
  return printSettings(session, (await registry.readConfig(scope, true)) ?? (await registry.readConfig("")) ?? {}, own ?? {});
}

export async function changeMode(session: BrokerSession, subject: string | undefined, { set, force, reset }: ModeRequest): Promise<void> {
  const scope = toScope(subject);
  const registry = openRegistry(session);
  if (reset && set !== undefined) throw usage("--reset cannot be combined with --set", "use one of them");
  if (reset) await registry.reset("mode", scope);
  if (set !== undefined) await registry.setMode(scope, choose("--set", set, MODES), force);
  const own = await registry.readMode(scope);
  const mode = (await registry.readMode(scope, true)) ?? (await registry.readMode(""));
  if (mode === undefined) throw usage(`${registry.name} has no modes`, "check its URL, or upgrade it");
  return printSettings(session, { mode }, own === undefined ? {} : { mode });
}

export async function adoptTopic({ client, output, print, warn }: BrokerSession, isRelease: boolean): Promise<void> {
  const resource = { title: `topic ${SCHEMAS_TOPIC}`, resourceType: ConfigResourceType.TOPIC, resourceName: SCHEMAS_TOPIC };
  await client.retrying(() => changeConfigs(client, resource, [[REGISTRY_SETTING, String(!isRelease)]]));
  if (!isRelease) warn(`stop the registry that has written ${SCHEMAS_TOPIC} until now. Its writes are rejected from now on`);
  const result = isRelease
    ? `released ${SCHEMAS_TOPIC}: Weir serves it read-only, and another registry may write it`
    : `adopted ${SCHEMAS_TOPIC}: only Weir's registry writes it`;
  await print(output === "json" ? renderJson({ topic: SCHEMAS_TOPIC, adopted: !isRelease }) : `${result}\n`);
}
