/**
 * Collects the parts of a bug report that each broker gives about itself. The command connects directly to each broker's address, even if
 * Metadata does not list that broker.
 */
import { findBrokerSetting, HIDDEN, showBrokerValue } from "../../config/sources/harmless-values.ts";
import { REPORT_CALL, type ReportPart, type ReportParts, type SettingFields } from "../../protocol/bug-report-call.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { unsupported } from "../admin/brokers.ts";
import { describeConfigs, nameSource } from "../admin/configs.ts";
import type { ClientConnection, Place } from "../client-connection.ts";
import { expectSuccess } from "../client-troubles.ts";
import { askBroker } from "../own-calls.ts";
import type { ReportRun } from "./report-run.ts";

export interface BrokerPlace extends Place {
  readonly id: number;
}

export async function askPart<Part extends ReportPart>(connection: ClientConnection, part: Part): Promise<ReportParts[Part]> {
  const answer = await askBroker(connection, REPORT_CALL, { part }, "the request was rejected");
  if (answer === undefined) throw unsupported(`report its ${part}`);
  return answer as ReportParts[Part];
}

/**
 * Collects one broker's machine facts, log, settings and metrics. Returns null if it cannot be reached. The requests are sent in turn on
 * one connection. The metrics come last, because they are the slowest.
 */
export async function collectBroker(run: ReportRun, { id, host, port }: BrokerPlace) {
  const name = `broker ${id}`;
  const connection = await run.collect(name, run.makeClient([{ host, port }]).any());
  if (connection === null) return null;
  const own = await run.collect(`${name}: machine and log`, askPart(connection, "process"), "ALTER");
  const described = await run.collect(`${name}: settings`, readSetSettings(connection, id), "DESCRIBE_CONFIGS");
  const metrics = await run.collect(`${name}: metrics`, askPart(connection, "metrics"), "ALTER");
  if (own?.log.olderCount) run.leftOut.push(`${name}: ${own.log.olderCount} older log lines`);
  if (metrics?.cutNames.length) run.leftOut.push(`${name}: some series of ${metrics.cutNames.join(", ")}`);
  return {
    machine: own?.machine ?? null,
    settings: own === null && described === null ? null : joinSettings(described ?? [], own?.settings),
    log: own?.log.lines ?? null,
    metrics: metrics?.series ?? null,
  };
}

/** Reads the settings that differ from their defaults through DescribeConfigs. That does not say which file or variable has set a value. */
async function readSetSettings(connection: ClientConnection, id: number): Promise<SettingFields[]> {
  const [answer] = await describeConfigs(connection, ConfigResourceType.BROKER, [String(id)]);
  expectSuccess(answer, "the settings cannot be read");
  return answer!.configs.flatMap(({ name, value, configSource }) => {
    const [setting, source] = [findBrokerSetting(name), nameSource(configSource)];
    if (setting === undefined || source === "default") return [];
    return [{ name, value: value === null ? HIDDEN : showBrokerValue(setting, value), source }];
  });
}

/**
 * Merges the settings from DescribeConfigs with those that the broker had at its start, sorted by name. A setting that was changed at run
 * time appears twice, with its current value first.
 */
function joinSettings(described: readonly SettingFields[], atStart: readonly SettingFields[] | undefined): SettingFields[] {
  const all = atStart === undefined ? described : [...described.filter(({ source }) => source !== "static broker"), ...atStart];
  return all.toSorted((left, right) => left.name.localeCompare(right.name, "en"));
}
