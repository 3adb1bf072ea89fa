/** Reports the kinds of client state that have a limit of their own. Fetch sessions are reported by their handler. */
import { MAX_APPLICATIONS } from "../api/applications/applications.ts";
import type { LagSources } from "../api/services.ts";
import { LAG_SERIES_MAX } from "../group/group-metrics.ts";
import type { ServingParts } from "./parts.ts";
import type { Coordinators } from "./wire-coordinators.ts";

export function observeClientState(
  { clientState, config, server }: ServingParts,
  { shares }: Coordinators,
  lag: LagSources | undefined,
): void {
  const listApplications = () =>
    server.applications.list().map(({ principal, clientId, addresses, connections }) => {
      const host = addresses.length === 1 ? addresses[0]! : "*";
      return { principal: principal ?? "", clientId: clientId ?? "", host, connections };
    });
  clientState.observe("connections", {
    read: () => ({ items: server.countClients(), limitItems: config.getNumber("max.connections") }),
    listOwners: () => listApplications().map((name) => [name, name.connections]),
  });
  clientState.observe("applications", {
    read: () => ({ items: server.applications.size, limitItems: MAX_APPLICATIONS }),
    listOwners: () => listApplications().map((name) => [name, 1]),
  });
  const { sessions } = shares;
  clientState.observe("share_sessions", {
    read: () => ({ items: sessions.size, limitItems: config.getNumber("group.share.max.share.sessions"), rejections: sessions.rejections }),
    listOwners: () => Iterator.from(sessions.list()).flatMap(({ opener }) => (opener === undefined ? [] : [[opener, 1] as const])),
  });
  if (lag === undefined) return;
  const { sampler } = lag;
  clientState.observe("lag_series", { read: () => ({ items: sampler.lags.length + sampler.skippedCount, limitItems: LAG_SERIES_MAX }) });
}
