/**
 * InitProducerId (key 22), versions 0-5. Version 6 is not stable in Kafka 4.4, and is served only with `unstable.api.versions.enable`.
 *
 * Without a transactional id, the client gets a new producer id with epoch 0, whatever id and epoch it had. With a transactional id, it
 * gets that id's producer id with the next epoch, which fences the previous producer. An ongoing transaction is aborted first, and the
 * request waits for that. An expected producer id and epoch are checked (KIP-360).
 *
 * Two-phase commit (KIP-939) is supported as far as in Kafka 4.4. It needs `transaction.two.phase.commit.enable`, and its transactions have
 * no timeout. A request to keep a prepared transaction gets UNSUPPORTED_VERSION.
 *
 * A new transactional id gets COORDINATOR_LOAD_IN_PROGRESS, which every client retries, if the broker's memory for ids or producers is
 * full, and the client's application keeps adding them (decision 0072).
 *
 * With the tagged field `ONLY_TRANSACTION`, the request only aborts one transaction.
 */

import { messageOf } from "../../base/trouble.ts";
import type { StateBudget } from "../../flow/state/state-budget.ts";
import type { StateOwner } from "../../flow/state/state-owners.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type InitProducerIdRequest,
  type InitProducerIdResponse,
  initProducerIdApi,
  newInitProducerIdResponse,
} from "../../protocol/messages/init-producer-id.ts";
import { ONLY_TRANSACTION } from "../../protocol/transaction-abort.ts";
import { attachReasonText, markAsBudgetRejection } from "../applications/error-notes.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, isAllowedOnCluster, PERMISSIONS } from "../permissions.ts";
import { NEW_PRODUCER_THROTTLE_MS } from "../produce/new-producers.ts";
import type { ApiServices } from "../services.ts";
import { codeForVersion, toProducerId } from "../transaction-answers.ts";

type Services = Pick<ApiServices, "authorizer" | "clientState" | "config" | "logger" | "metadata" | "transactions">;

const KNOWS_FENCED_FROM = 4;
const STABLE_MAX = 5;
const UNSTABLE_MAX = 6;

export class InitProducerIdHandler extends BaseHandler<Services, InitProducerIdRequest, InitProducerIdResponse> {
  readonly api = initProducerIdApi;
  readonly minVersion = 0;
  readonly maxVersion = this.services.config.getBoolean("unstable.api.versions.enable") ? UNSTABLE_MAX : STABLE_MAX;

  async handle(request: InitProducerIdRequest, context: RequestContext): Promise<InitProducerIdResponse> {
    const { apiVersion } = context;
    const { transactionalId, producerId, producerEpoch } = request;
    // The producer id and epoch must be set together or not at all (InitProducerIdRequest).
    if ((producerId === -1n) !== (producerEpoch === -1)) return refuse(ErrorCodes.INVALID_REQUEST);
    const refusal = this.#findRefusal(request, context);
    if (refusal !== undefined) return refuse(refusal);
    if (transactionalId === null) return this.#giveFreshId();
    const only = ONLY_TRANSACTION.read(request);
    if (only !== undefined)
      return refuse(codeForVersion(await this.services.transactions.abort({ transactionalId, ...only }), apiVersion, KNOWS_FENCED_FROM));
    const { clientState } = this.services;
    const owner = clientState.identify(context.connection, context.clientId);
    const answer = await this.services.transactions.initProducerId({
      transactionalId,
      owner,
      timeoutMs: request.transactionTimeoutMs,
      expected: producerId === -1n ? undefined : { producerId: toProducerId(producerId), producerEpoch },
      enableTwoPhaseCommit: request.enable2Pc,
      keepPreparedTransaction: request.keepPreparedTxn,
    });
    if (answer === "too-many-ids") return throttle(clientState.budgets.transactional_ids, owner);
    if (answer === "too-many-producers") return throttle(clientState.budgets.producers, owner);
    if (typeof answer === "string") return refuse(codeForVersion(answer, apiVersion, KNOWS_FENCED_FROM));
    return newInitProducerIdResponse({ producerId: BigInt(answer.producerId), producerEpoch: answer.producerEpoch });
  }

  #findRefusal({ transactionalId, enable2Pc }: InitProducerIdRequest, context: RequestContext): number | undefined {
    const { transaction, twoPhaseCommit, idempotent, anyTopic } = PERMISSIONS[22];
    if (transactionalId === null) {
      const { authorizer } = this.services;
      const isRight =
        isAllowedOnCluster(this.services, context, idempotent, true) ||
        authorizer.isAllowedOnAny(context.connection, anyTopic.operation, anyTopic.type);
      return isRight ? undefined : idempotent.refusal;
    }
    const isRight =
      isAllowed(this.services, context, transaction, transactionalId) &&
      (!enable2Pc || isAllowed(this.services, context, twoPhaseCommit, transactionalId));
    return isRight ? undefined : transaction.refusal;
  }

  async #giveFreshId(): Promise<InitProducerIdResponse> {
    const { logger, metadata, config } = this.services;
    try {
      const producerId = await metadata.allocateProducerId(config.getNumber("request.timeout.ms"));
      return newInitProducerIdResponse({ producerId: BigInt(producerId), producerEpoch: 0 });
    } catch (error) {
      logger.warn("producer.id-unavailable", `no producer id could be allocated: ${messageOf(error)}`);
      return refuse(ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS);
    }
  }
}

function throttle(budget: StateBudget, owner: StateOwner): InitProducerIdResponse {
  const response = { ...refuse(ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS), throttleTimeMs: NEW_PRODUCER_THROTTLE_MS };
  attachReasonText(response, budget.explain(owner));
  markAsBudgetRejection(response);
  return response;
}

function refuse(errorCode: number): InitProducerIdResponse {
  return newInitProducerIdResponse({ errorCode, producerId: -1n, producerEpoch: -1 });
}
