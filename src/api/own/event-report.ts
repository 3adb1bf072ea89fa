/** Serves the cluster's event history to `weir cluster events` and the console. `events/` is loaded on first use. */
import { EVENTS_CALL, type EventRequest, type EventsReport } from "../../protocol/broker-report.ts";
import { PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import type { OwnService } from "./own-service.ts";

type Services = Pick<ApiServices, "clock" | "metadata">;

export const EVENTS_SERVICE: OwnService<Services, EventRequest, EventsReport> = {
  call: EVENTS_CALL,
  permission: PERMISSIONS[60].reports,
  isBare: true,
  answer({ metadata, clock }, request) {
    const { reportEvents }: typeof import("./events/report-events.ts") = require("./events/report-events.ts");
    return reportEvents(metadata.image, clock.earliestWallMs(), request);
  },
};
