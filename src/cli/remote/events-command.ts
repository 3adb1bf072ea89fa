/** `weir cluster events` lists the cluster's events. `weir cluster forget` removes a broker that has left from the list of brokers. */
import { renderTime } from "../../base/text/render-time.ts";
import { unsupported } from "../../client/admin/brokers.ts";
import { forgetBroker, readClusterEvents } from "../../client/admin/cluster-events.ts";
import type { EventRequest } from "../../protocol/broker-report.ts";
import { renderJson, renderTable } from "../output.ts";
import type { BrokerSession } from "./broker-session.ts";

export async function listEvents({ client, output, print, warn }: BrokerSession, question: EventRequest): Promise<void> {
  const report = await client.retrying(() => readClusterEvents(client, question));
  if (report === undefined) throw unsupported("report its events");
  // The newest event is printed last, so that it stays on the screen.
  const events = report.events.toReversed();
  if (output === "json") await print(renderJson(events.map(({ atMs, ...event }) => ({ time: new Date(atMs).toISOString(), ...event }))));
  else {
    const rows = events.map(({ atMs, severity, broker, kind, message }) => [renderTime(atMs), severity, broker, kind, message]);
    await print(renderTable(["time", "severity", "broker", "event", "message"], rows));
    if (report.total > events.length)
      warn(`these are the last ${events.length} of ${report.total} events; --last ${report.total} shows all`);
  }
}

export async function forgetLeftBroker({ client, output, print }: BrokerSession, nodeId: number): Promise<void> {
  await forgetBroker(client, nodeId);
  await print(output === "json" ? renderJson({ forgotten: nodeId }) : `broker ${nodeId} is removed from the list\n`);
}
