/**
 * UnregisterController (key 94), version 0.
 *
 * The request is always rejected, because every Weir broker can become the controller. To remove a broker that has left the cluster, use
 * UnregisterBroker.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newUnregisterControllerResponse,
  type UnregisterControllerRequest,
  type UnregisterControllerResponse,
  unregisterControllerApi,
} from "../../protocol/messages/unregister-controller.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "metadata">;

export class UnregisterControllerHandler extends BaseHandler<Services, UnregisterControllerRequest, UnregisterControllerResponse> {
  readonly api = unregisterControllerApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  handle({ controllerId }: UnregisterControllerRequest): UnregisterControllerResponse {
    const { image } = this.services.metadata;
    if (!image.brokers().some(({ nodeId }) => nodeId === controllerId)) {
      const errorMessage = `Controller ID ${controllerId} is not currently registered.`;
      return newUnregisterControllerResponse({ errorCode: ErrorCodes.CONTROLLER_ID_NOT_REGISTERED, errorMessage });
    }
    const errorMessage = `Broker ${controllerId} can become the controller for as long as it is in the cluster. Stop it and unregister the broker.`;
    return newUnregisterControllerResponse({ errorCode: ErrorCodes.INVALID_REQUEST, errorMessage });
  }

  override refuse(_request: UnregisterControllerRequest, { code, message }: ApiError): UnregisterControllerResponse {
    return newUnregisterControllerResponse({ errorCode: code, errorMessage: message });
  }
}
