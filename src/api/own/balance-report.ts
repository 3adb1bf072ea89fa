/** Serves `weir cluster balance`, and cordons a broker for `weir cluster drain --keep-empty`. */
import { Trouble } from "../../base/trouble.ts";
import {
  BALANCE_CALL,
  type BalanceReport,
  type BalanceRequest,
  type MarkOrder,
  type NamedPartition,
} from "../../protocol/balance-report.ts";
import { HIDDEN_TOPICS } from "../../protocol/cost-report.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { StreamId } from "../../storage/types.ts";
import { type ApiError, TIMED_OUT } from "../answers.ts";
import { PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { getVisibility, type OwnService } from "./own-service.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "metadata">;

const REPORT_WITHIN_MS = 8_000;

export const BALANCE_SERVICE: OwnService<Services, BalanceRequest, BalanceReport> = {
  call: BALANCE_CALL,
  permission: PERMISSIONS[60].reports,
  answer: (services, request, context) => reportBalance(services, request, getVisibility(services, context)),
};

export async function reportBalance(
  { admin, metadata }: Services,
  request: BalanceRequest,
  isVisible: (name: string) => boolean,
): Promise<BalanceReport | ApiError> {
  const name = ({ topicId, partition }: StreamId): NamedPartition => {
    const topic = metadata.image.getTopicById(topicId)?.name;
    return { topic: topic !== undefined && isVisible(topic) ? topic : HIDDEN_TOPICS, partition };
  };
  try {
    const report = await admin.describeBalance(request, REPORT_WITHIN_MS);
    if (report === undefined) return { code: ErrorCodes.INVALID_REQUEST, message: "The cluster has one broker (cluster.brokers=one)." };
    return {
      ...report,
      nextRound: report.nextRound?.map((move) => ({ ...move, partitions: move.partitions.map(name) })),
      holds: report.holds?.map((hold) => ({ ...hold, partition: hold.partition && name(hold.partition) })),
    };
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    return { code: TIMED_OUT.code, message: error.message };
  }
}

export async function obeyMarkOrder(
  { admin }: Pick<ApiServices, "admin">,
  order: MarkOrder,
  deadlineMs: number,
): Promise<ApiError | undefined> {
  try {
    const refusal = await admin.keepEmpty(order.nodeId, order.isKeptEmpty, deadlineMs);
    return refusal === undefined ? undefined : { code: ErrorCodes.INVALID_REQUEST, message: refusal };
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    return TIMED_OUT;
  }
}
