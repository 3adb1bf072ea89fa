/**
 * UnregisterBroker (key 64), version 0.
 *
 * It removes a broker that has left the cluster from the metadata. The request is rejected if the broker is running, or if partitions still
 * depend on it. Apache Kafka accepts the request in those cases, and leaves the broker's partitions without a leader.
 */

import { Trouble } from "../../base/trouble.ts";
import { FAILURES } from "../../metadata/maps/event-maps.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newUnregisterBrokerResponse,
  type UnregisterBrokerRequest,
  type UnregisterBrokerResponse,
  unregisterBrokerApi,
} from "../../protocol/messages/unregister-broker.ts";
import type { ApiError } from "../answers.ts";
import { TIMED_OUT } from "../answers.ts";
import { BaseHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "admin" | "logger" | "metadata">;

/** The time limit for removing the broker. The request has no timeout field, and clients wait for 30 s by default. */
const DEADLINE_MS = 20_000;

export class UnregisterBrokerHandler extends BaseHandler<Services, UnregisterBrokerRequest, UnregisterBrokerResponse> {
  readonly api = unregisterBrokerApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  async handle({ brokerId }: UnregisterBrokerRequest): Promise<UnregisterBrokerResponse> {
    const { metadata, admin, logger } = this.services;
    const { image } = metadata;
    if (!image.brokers().some(({ nodeId }) => nodeId === brokerId) && FAILURES.get(image, brokerId) === undefined) {
      const errorMessage = `Broker ID ${brokerId} is not currently registered`;
      return newUnregisterBrokerResponse({ errorCode: ErrorCodes.BROKER_ID_NOT_REGISTERED, errorMessage });
    }
    try {
      const refusal = await admin.removeBroker(brokerId, DEADLINE_MS);
      if (refusal === undefined) {
        logger.info("broker.unregistered", `broker ${brokerId} was removed from the cluster`, { peer: brokerId });
        return newUnregisterBrokerResponse({ errorMessage: null });
      }
      const errorMessage = `Broker ${brokerId} cannot be unregistered: ${refusal}. Stop it first.`;
      return newUnregisterBrokerResponse({ errorCode: ErrorCodes.INVALID_REQUEST, errorMessage });
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      logger.warn("broker.unregister-failed", `a broker could not be unregistered: ${error.message}`, { code: error.code, peer: brokerId });
      return newUnregisterBrokerResponse({ errorCode: TIMED_OUT.code, errorMessage: TIMED_OUT.message });
    }
  }

  override refuse(_request: UnregisterBrokerRequest, { code, message }: ApiError): UnregisterBrokerResponse {
    return newUnregisterBrokerResponse({ errorCode: code, errorMessage: message });
  }
}
