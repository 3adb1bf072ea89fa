/** The peer call that asks a broker for the status of the Iceberg tables that it commits (`Committers.report`). */
import { peerCall } from "../../peer/peer-call.ts";
import type { TableFields } from "../../protocol/tables/table-report.ts";

export interface StatusRequest {
  readonly topicIds: readonly string[];
  readonly hasDetail: boolean;
}

/**
 * The peer request for the status of Iceberg tables. The reply has only those requested tables whose commits the responding broker makes.
 */
export const TABLE_STATUS = peerCall<StatusRequest, readonly TableFields[]>("table-status");
