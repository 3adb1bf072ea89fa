/**
 * The session of a subcommand that connects to a broker. It has the output format, and a Kafka client built from `--bootstrap-server` and
 * `--command-config`. Printing waits if stdout's reader is slow, and stops when the reader has closed the pipe.
 */

import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import { SystemClock } from "../../base/system/system-clock.ts";
import { SystemRandom } from "../../base/system/system-random.ts";
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { getSystemGssapi } from "../../broker/system-kerberos.ts";
import { VERSION } from "../../broker/version.ts";
import { askBrokersById } from "../../client/admin/ask-brokers.ts";
import { findOwnTenant } from "../../client/admin/tenants/tenants.ts";
import { KafkaClient, type KafkaClientOptions } from "../../client/kafka-client.ts";
import { dependsOnMembership, findMemberRemedy } from "../../client/member-remedies.ts";
import { refuseOldBroker } from "../../client/oldest-broker.ts";
import type { HttpRegistry } from "../../client/registry/over-http.ts";
import { type ClientSettings, type OwnProperties, readClientSettings } from "../../client/settings/client-settings.ts";
import type { RegistryRequest } from "../../client/settings/registry-settings.ts";
import { SYSTEM_FILES } from "../../config/sources/config-files.ts";
import { findStatusPath, readStatuses } from "../../machine/status-socket.ts";
import { BunTransport } from "../../server/bun-transport.ts";
import { type OutputForm, parseOutput } from "../output.ts";
import { showWait } from "../progress.ts";
import { readPropertiesFile } from "../properties-file.ts";
import { printAll } from "../stdout.ts";
import { endWithBug, warn } from "../terminal.ts";
import { withContainerRoute } from "./container-route.ts";
import { type ReadReports, watchStoreWaits } from "./store-waits.ts";

export { printAll };

const ASK_WITHIN_MS = 3_000;
const OWN_TENANTS = new WeakMap<KafkaClient, ReturnType<typeof findOwnTenant>>();

export interface BrokerFlags {
  readonly bootstrapServer?: string;
  readonly commandConfig?: string | undefined;
  readonly commandProperty: readonly string[];
  readonly schemaRegistry?: string;
  readonly output: string;
}

/**
 * How a subcommand uses a schema registry.
 * - needed: invalid registry settings are an error.
 * - by-option: only the command line option names the registry. `schema.registry.url` in the properties file is ignored, because it may
 *   still name the registry that is being replaced.
 * - optional: invalid registry settings cause only a warning.
 */
export type RegistryUse = "needed" | "by-option" | "optional";

export interface BrokerSession {
  readonly client: KafkaClient;
  /** An external schema registry. If it is undefined, the brokers' built-in registry is used. */
  readonly registry: HttpRegistry | undefined;
  /**
   * The client properties that the subcommand interprets itself, such as `linger.ms` for `weir bench`. Undefined if the subcommand
   * interprets none.
   */
  readonly properties?: OwnProperties | undefined;
  readonly output: OutputForm;
  /**
   * Prints to stdout, and waits until the data is accepted. Resolves with false if stdout is closed. Control characters are escaped in a
   * string, but not in bytes.
   */
  print(data: string | Uint8Array): Promise<boolean>;
  warn(text: string): void;
}

/**
 * Reads the client settings from the flags and the properties file. `option` is the option that named the file, for error messages. Throws
 * a `Trouble` error if they are invalid.
 */
export function readSettingsOf(
  flags: Omit<BrokerFlags, "output">,
  option: string,
  registry?: RegistryRequest,
  ownKeys?: readonly string[],
): ClientSettings {
  const settings = readClientSettings({
    bootstrapServer: flags.bootstrapServer,
    properties: flags.commandProperty,
    file: flags.commandConfig === undefined ? undefined : readPropertiesFile(option, flags.commandConfig),
    world: { environment: readProcessEnvironment(), files: SYSTEM_FILES },
    tokenWorld: { getGssapi: getSystemGssapi },
    registry,
    ownKeys,
  });
  if (settings.warning !== undefined) warn(settings.warning);
  return settings;
}

export function readSubcommandSettings(given: BrokerFlags, use: RegistryUse | undefined, ownKeys?: readonly string[]): ClientSettings {
  const flags = { ...given, commandConfig: given.commandConfig ?? (readProcessEnvironment().WEIR_COMMAND_CONFIG || undefined) };
  const option = flags.commandConfig === given.commandConfig ? "--command-config" : "WEIR_COMMAND_CONFIG";
  const request = use && { option: "--schema-registry", url: flags.schemaRegistry, acceptsFileUrl: use !== "by-option" };
  try {
    return readSettingsOf(flags, option, request, ownKeys);
  } catch (error) {
    if (use !== "optional" || !(error instanceof Trouble)) throw error;
    const settings = readSettingsOf(flags, option);
    const readHeaders = (): Promise<never> => Promise.reject(error);
    // The registry settings are invalid, but the subcommand may not need a registry. So give it a registry whose requests all fail with the
    // settings' error. It must not fall back on the brokers' built-in registry, which may have other schemas under the same ids.
    return { ...settings, registry: { urls: [], readHeaders, tls: undefined } };
  }
}

/** A subcommand. It resolves with its exit code, or with nothing for 0. */
export type Subcommand = (session: BrokerSession) => Promise<number> | Promise<void>;

/** Runs a subcommand and returns its exit code. Rejects with a `Trouble` error. */
export async function withBroker(
  flags: BrokerFlags,
  subcommand: Subcommand,
  use?: RegistryUse,
  ownKeys?: readonly string[],
): Promise<number> {
  const output = parseOutput(flags.output);
  const settings = readSubcommandSettings(flags, use, ownKeys);
  // One check is enough, so that later connections need no extra round trip.
  let isChecked = false;
  const checkServer: KafkaClientOptions["checkServer"] = async (connection) => {
    if (!isChecked) await refuseOldBroker(connection);
    isChecked = true;
  };
  const client = makeClient({ ...settings, checkServer });
  try {
    return (await subcommand({ client, registry: settings.registry, properties: settings.properties, output, print: printAll, warn })) ?? 0;
  } catch (error) {
    throw error instanceof Trouble ? await adviseMember(client, error) : error;
  } finally {
    client.close();
  }
}

/**
 * Replaces the error's advice if the user belongs to a tenant and the usual advice does not apply to such users. The broker is asked for
 * the user's tenant only after a failure, and at most once for each client.
 */
export async function adviseMember(client: KafkaClient, error: Trouble): Promise<Trouble> {
  if (!dependsOnMembership(error.code)) return error;
  const ask = () => withDeadline(new SystemClock({ holdsProcess: true }), ASK_WITHIN_MS, findOwnTenant(client)).catch(ignoreTrouble);
  const tenant = await OWN_TENANTS.getOrInsertComputed(client, ask);
  const { code, message, retryable, exitCode } = error;
  const remedy = tenant && findMemberRemedy(tenant, error, error);
  return remedy === undefined ? error : new Trouble({ code, message, remedy, retryable, exitCode });
}

export function makeClient({
  registry: _,
  properties: _properties,
  ...settings
}: ClientSettings & Pick<KafkaClientOptions, "checkServer" | "namePrefix" | "usesShortNames">): KafkaClient {
  // `holdsProcess` makes pending timers keep the process alive. Otherwise it could exit while a request waits to be retried.
  const clock = new SystemClock({ holdsProcess: true });
  const transport = new BunTransport(endWithBug);
  const statusPath = findStatusPath(readProcessEnvironment());
  const options: KafkaClientOptions = {
    ...settings,
    transport: statusPath === undefined ? transport : withContainerRoute(transport, settings, () => readStatuses(statusPath, clock)),
    clock,
    random: new SystemRandom(),
    softwareVersion: VERSION,
  };
  // If a request is slow, this function asks the brokers for their status, to find out whether they are waiting for the object store. It
  // uses a separate client, because on the same connection its response would queue behind the slow one.
  const readReports: ReadReports = async () => {
    const stop = new AbortController();
    const asking = askBrokersById(new KafkaClient({ ...options, signal: stop.signal }), {});
    const reports = [...((await withDeadline(clock, ASK_WITHIN_MS, asking).catch(ignoreTrouble))?.reports ?? [])];
    stop.abort();
    return reports;
  };
  return new KafkaClient({
    ...options,
    onRetrying: (getTrouble) => showWait(clock, () => `retrying, because ${getTrouble().message}`),
    onSilence: warn,
    onRequest: watchStoreWaits(clock, readReports, warn),
  });
}
