/** The peer call that asks a broker for the status of the Iceberg tables that it commits (`Committers.report`). */
import { peerCall } from "../../peer/peer-call.ts";
import type { TableFields } from "../../protocol/tables/table-report.ts";

export interface StatusRequest {
  readonly topicIds: readonly string[];
  readonly hasDetail: boolean;
}

/** The reply leaves out the tables that the broker does not commit. */
export const TABLE_STATUS = peerCall<StatusRequest, readonly TableFields[]>("table-status");
