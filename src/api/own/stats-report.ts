/** Serves the web console's live stats. `stats/report-stats.ts` is loaded on first use. */
import { STATS_CALL, type StatsReport, type StatsRequest } from "../../protocol/stats-report.ts";
import type { OwnService } from "./own-service.ts";

export const STATS_SERVICE: OwnService<StatsRequest, StatsReport> = {
  call: STATS_CALL,
  permission: "per-resource",
  answer(services, request, context) {
    if (services.stats === undefined) return undefined;
    const { reportStats }: typeof import("../stats/report-stats.ts") = require("../stats/report-stats.ts");
    return reportStats(services, services.stats, context, request);
  },
};
