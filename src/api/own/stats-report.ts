/** Serves the web console's live stats. `stats/report-stats.ts` is loaded on first use. */
import { STATS_CALL, type StatsReport, type StatsRequest } from "../../protocol/stats-report.ts";
import type { ApiServices } from "../services.ts";
import type { OwnService } from "./own-service.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "config" | "metadata" | "partitions" | "ranges" | "stats">;

export const STATS_SERVICE: OwnService<Services, StatsRequest, StatsReport> = {
  call: STATS_CALL,
  permission: "per-resource",
  answer(services, request, context) {
    if (services.stats === undefined) return undefined;
    const { reportStats }: typeof import("../stats/report-stats.ts") = require("../stats/report-stats.ts");
    return reportStats(services, services.stats, context, request);
  },
};
