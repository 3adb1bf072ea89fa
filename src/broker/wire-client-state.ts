/**
 * Adds two entries to the broker's report of the state that it keeps for clients: the tracked applications, and the time series of consumer
 * lag. Both are limited by count, and not by a memory budget. So are fetch sessions, but the Fetch handler reports those.
 */
import { MAX_APPLICATIONS } from "../api/applications/applications.ts";
import type { LagSources } from "../api/services.ts";
import { LAG_SERIES_MAX } from "../group/group-metrics.ts";
import type { ServingParts } from "./parts.ts";

export function observeClientState({ clientState, server }: ServingParts, lag: LagSources | undefined): void {
  clientState.observe("applications", {
    read: () => ({ items: server.applications.size, limitItems: MAX_APPLICATIONS }),
    listOwners: () =>
      server.applications.list().map(({ principal, clientId, addresses }) => {
        const host = addresses.length === 1 ? addresses[0]! : "*";
        return [{ principal: principal ?? "", clientId: clientId ?? "", host }, 1];
      }),
  });
  if (lag === undefined) return;
  const { sampler } = lag;
  clientState.observe("lag_series", { read: () => ({ items: sampler.lags.length + sampler.skippedCount, limitItems: LAG_SERIES_MAX }) });
}
