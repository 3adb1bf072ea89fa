/** What has happened in the cluster, for `weir cluster events` and the console. `events/` is loaded for the first question. */
import { EVENTS_CALL, type EventQuestion, type EventsReport } from "../../protocol/broker-report.ts";
import { PERMISSIONS } from "../permissions.ts";
import type { OwnService } from "./own-service.ts";

export const EVENTS_SERVICE: OwnService<EventQuestion, EventsReport> = {
  call: EVENTS_CALL,
  permission: PERMISSIONS[60].reports,
  isBare: true,
  answer({ metadata, clock }, question) {
    const { reportEvents }: typeof import("./events/report-events.ts") = require("./events/report-events.ts");
    return reportEvents(metadata.image, clock.earliestWallMs(), question);
  },
};
