/** Reports the cluster's storage format level, for `weir features describe`. Like ApiVersions, it needs no ACL. */
import { FIRST_FORMAT, FORMAT_FEATURE, NEWEST_FORMAT } from "../../metadata/cluster-format.ts";
import { FORMAT_CALL, type FormatReport } from "../../protocol/broker-report.ts";
import type { ApiServices } from "../services.ts";
import type { OwnService } from "./own-service.ts";

type Services = Pick<ApiServices, "metadata">;

export const FORMAT_SERVICE: OwnService<Services, null, FormatReport> = {
  call: FORMAT_CALL,
  permission: "per-resource",
  isBare: true,
  answer: ({ metadata }) => ({
    name: FORMAT_FEATURE,
    level: metadata.image.formatLevel,
    minVersion: FIRST_FORMAT,
    maxVersion: NEWEST_FORMAT,
  }),
};
