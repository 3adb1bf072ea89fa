/** Returns the parts of a bug report (`weir cluster report`) that only this broker knows: its process, its metrics and its connectors. */
import { REPORT_CALL, type ReportPart, type ReportParts } from "../../protocol/bug-report-call.ts";
import { PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import type { OwnService } from "./own-service.ts";

type Services = Pick<ApiServices, "readReportPart">;

const PARTS: readonly ReportPart[] = ["process", "metrics", "connectors"];

export const BUG_REPORT_SERVICE: OwnService<Services, { part: string }, ReportParts[ReportPart]> = {
  call: REPORT_CALL,
  permission: PERMISSIONS[60].bugReport,
  isBare: true,
  answer({ readReportPart }, request) {
    const part = PARTS.find((known) => known === request.part);
    return part && readReportPart(part);
  },
};
