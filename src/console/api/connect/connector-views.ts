/** Turns Kafka Connect's responses into those of the HTTP API. Apart from a connector's name, all text is checked for secrets. */

import { type GroupLag, readLags } from "../../../client/admin/groups/group-lags.ts";
import { readListings } from "../../../client/admin/groups/group-listing.ts";
import { noteMissing } from "../../../client/admin/groups/partition-bounds.ts";
import { Operation } from "../../../security/authorizer.ts";
import { mayOnGroup, type Scope } from "../scope.ts";
import type { Instance, RawConnector } from "./connect-client.ts";
import { type ConnectorDetail, type ConnectorRow, ConnectState } from "./connect-schemas.ts";
import { showSettings, tryShowValue } from "./harmless-settings.ts";
import { makeTraceFilter } from "./harmless-trace.ts";

const toState = ({ state }: Instance): ConnectState => ConnectState.options.find((known) => known === state) ?? "UNKNOWN";

export const hasFailure = ({ status }: RawConnector): boolean =>
  [status.connector, ...status.tasks].some(({ state }) => state === "FAILED");

/**
 * Returns the consumer group of a sink connector. The name comes from the connector's settings, but needs no check for secrets. It is shown
 * only if the cluster really has a group of that name.
 */
function findGroup({ name, status, info }: RawConnector): string | undefined {
  return status.type === "sink" ? (info.config["consumer.override.group.id"]?.trim() ?? `connect-${name}`) : undefined;
}

/**
 * Returns the consumer lag of the given sink connectors, by consumer group id. If a broker is unavailable, lags are missing instead of
 * failing the request, so that the connectors are still shown.
 */
async function readSinkLags(scope: Scope, connectors: readonly RawConnector[]): Promise<ReadonlyMap<string | undefined, GroupLag>> {
  const wanted = new Set(connectors.map(findGroup).filter((group) => group !== undefined && mayOnGroup(scope, Operation.DESCRIBE, group)));
  if (wanted.size === 0) return new Map();
  const ignore = (): void => {};
  try {
    const listings = (await readListings(scope.kafka, ignore)).filter(({ groupId }) => wanted.has(groupId));
    const lags = await readLags(scope.kafka, listings, ignore);
    return new Map(listings.map(({ groupId }, index) => [groupId, lags[index]!]));
  } catch (error) {
    noteMissing(error, ignore);
    return new Map();
  }
}

export async function readRows(scope: Scope, connectors: readonly RawConnector[]): Promise<ConnectorRow[]> {
  const lags = await readSinkLags(scope, connectors);
  return connectors.map((connector) => {
    const { name, status, info } = connector;
    const group = findGroup(connector);
    const measured = lags.get(group);
    const count = (wanted: ConnectState): number => status.tasks.filter(({ state }) => state === wanted).length;
    return {
      name,
      type: status.type === "sink" || status.type === "source" ? status.type : "unknown",
      class: tryShowValue("connector.class", info.config["connector.class"]) ?? null,
      state: toState(status.connector),
      taskCount: status.tasks.length,
      runningTasks: count("RUNNING"),
      failedTasks: count("FAILED"),
      group: measured === undefined ? null : (group ?? null),
      lag: measured?.lag?.toString() ?? null,
      lagMs: measured?.lagMs ?? null,
    };
  });
}

export function describeInstances(
  { status, info }: RawConnector,
  showsSettings: boolean,
): Pick<ConnectorDetail, "state" | "worker" | "trace" | "tasks" | "settings"> {
  const settings = showsSettings ? showSettings(info.config) : null;
  const filterTrace = makeTraceFilter(info.config, settings ?? []);
  const describe = (instance: Instance) => ({
    state: toState(instance),
    worker: /^[\w.:[\]-]{1,255}:-?\d{1,5}$/.exec(instance.worker_id ?? "")?.[0] ?? null,
    trace: instance.trace ? filterTrace(instance.trace) : null,
  });
  const tasks = status.tasks.map((task) => ({ id: task.id, ...describe(task) })).sort((a, b) => a.id - b.id);
  return { ...describe(status.connector), tasks, settings };
}
