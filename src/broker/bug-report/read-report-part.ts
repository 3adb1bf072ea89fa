/** Collects this broker's parts of a bug report. This module is loaded only when a report is first requested. */
import { findFailureSigns } from "../../base/text/failure-signs.ts";
import { keepTrouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { readConnectSettings } from "../../config/security/connect-settings.ts";
import { findBrokerSetting, showBrokerValue } from "../../config/sources/harmless-values.ts";
import type { Instance } from "../../console/api/connect/connect-client.ts";
import type { ReportPart, ReportParts, SettingFields } from "../../protocol/bug-report-call.ts";
import type { World } from "../world.ts";
import { pickSeries } from "./pick-series.ts";

/**
 * Collects one part of a bug report from this broker. Returns undefined if the part describes the machine and there is no real one, as in
 * the simulator.
 */
export async function readReportPart(config: Config, world: World, part: ReportPart): Promise<ReportParts[ReportPart] | undefined> {
  if (part === "metrics") return pickSeries((await world.renderMetrics()).join(""));
  if (part === "connectors") return readConnectors(config, world);
  const { version, commit, describeMachine, recentLog } = world;
  if (describeMachine === undefined || recentLog === undefined) return undefined;
  return { machine: { version, commit, ...describeMachine() }, settings: listStartSettings(config), log: recentLog.list() };
}

function listStartSettings(config: Config): SettingFields[] {
  return [...config.listSources()].flatMap(([name, source]) => {
    const setting = findBrokerSetting(name);
    return setting === undefined
      ? []
      : [{ name, value: showBrokerValue(setting, config.getStatic(name)!, config.isIndirect(name)), source }];
  });
}

/**
 * Reads the state of the Kafka Connect connectors for a bug report. Unlike the console, it takes only each connector's class from its
 * settings, and only the exception names from its stack trace.
 */
async function readConnectors(config: Config, world: World): Promise<ReportParts["connectors"]> {
  const settings = readConnectSettings(config);
  if (settings === undefined) return { connectors: [] };
  const { ConnectClient } = await import("../../console/api/connect/connect-client.ts");
  const { tryShowValue } = await import("../../console/api/connect/harmless-settings.ts");
  const { listExceptions } = await import("../../console/api/connect/harmless-trace.ts");
  const describe = ({ state, trace }: Instance) => ({
    state: /^[A-Z]{1,20}$/.test(state) ? state : "UNKNOWN",
    exceptions: listExceptions(trace ?? ""),
  });
  try {
    const connectors = (await new ConnectClient(settings, world).readConnectors()).map(({ name, status, info }) => ({
      name,
      class: tryShowValue("connector.class", info.config["connector.class"]) ?? null,
      ...describe(status.connector),
      tasks: status.tasks.map((task) => ({ id: task.id, ...describe(task) })),
    }));
    return { connectors };
  } catch (error) {
    const { code, message } = keepTrouble(error);
    return { failure: code, signs: findFailureSigns(message) };
  }
}
