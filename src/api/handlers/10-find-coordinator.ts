/**
 * FindCoordinator (key 10), versions 0-6.
 *
 * A group's coordinator is the leader of its partition of __consumer_offsets. A transactional id's coordinator is the leader of its
 * partition of __transaction_state. The topic is created if it does not exist. A request can have several keys from v4.
 *
 * From v6, a key of type 2, `group:topicId:partition`, names a share-partition's state in __share_group_state.
 */

import type { GroupError } from "../../group/group-types.ts";
import { ErrorCodes, errorTable } from "../../protocol/error-codes.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type Coordinator,
  type FindCoordinatorRequest,
  type FindCoordinatorResponse,
  findCoordinatorApi,
  newCoordinator,
  newFindCoordinatorResponse,
} from "../../protocol/messages/find-coordinator.ts";
import { nameState } from "../../share/state/stored-state.ts";
import { findBroker, findClientEndpoint } from "../answers.ts";
import { groupErrorCode } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, isAllowedOnCluster, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "addresses" | "admin" | "authorizer" | "groups" | "metadata" | "shareCoordinator" | "transactions">;

const GROUP_KEY = 0;
const TRANSACTION_KEY = 1;
const SHARE_KEY = 2;
const FIRST_WITH_SHARE_KEY = 6;
const SHARE_KEY_FORM = /^(.*):([\w-]{22}):([+-]?\d{1,10})$/s;

export class FindCoordinatorHandler extends BaseHandler<Services, FindCoordinatorRequest, Lazy<FindCoordinatorResponse>> {
  readonly api = findCoordinatorApi;
  readonly minVersion = 0;
  readonly maxVersion = 6;

  async handle(request: FindCoordinatorRequest, context: RequestContext): Promise<Lazy<FindCoordinatorResponse>> {
    if (context.apiVersion >= 4) {
      const coordinators = lazyList(request.coordinatorKeys, (key) => this.#find(key, request.keyType, context));
      return { ...newFindCoordinatorResponse(), coordinators };
    }
    const { nodeId, host, port, errorCode, errorMessage } = await this.#find(request.key, request.keyType, context);
    return newFindCoordinatorResponse({ nodeId, host, port, errorCode, errorMessage: errorMessage || "NONE" });
  }

  async #find(key: string, keyType: number, context: RequestContext): Promise<Coordinator> {
    const { groups, transactions } = this.services;
    if (keyType === SHARE_KEY) return this.#findShare(key, context);
    if (keyType !== GROUP_KEY && keyType !== TRANSACTION_KEY) return refuse(key, ErrorCodes.INVALID_REQUEST);
    const right = keyType === GROUP_KEY ? PERMISSIONS[10].group : PERMISSIONS[10].transaction;
    if (!isAllowed(this.services, context, right, key)) return refuse(key, right.refusal);
    return this.#describe(key, await (keyType === GROUP_KEY ? groups : transactions).findCoordinator(key), context);
  }

  async #findShare(key: string, context: RequestContext): Promise<Coordinator> {
    const invalid = { ...refuse(key, ErrorCodes.INVALID_REQUEST), errorMessage: "" };
    if (context.apiVersion < FIRST_WITH_SHARE_KEY) return context.apiVersion < 4 ? refuse(key, invalid.errorCode) : invalid;
    const { share } = PERMISSIONS[10];
    if (!isAllowedOnCluster(this.services, context, share)) return refuse(key, share.refusal);
    const [, groupId = "", topicId = "", partition] = SHARE_KEY_FORM.exec(key) ?? [];
    if (groupId.trim() === "" || Number(partition) !== (Number(partition) | 0)) return invalid;
    const name = nameState({ groupId, topicId, partition: Number(partition) });
    return this.#describe(key, await this.services.shareCoordinator.findCoordinator(name), context);
  }

  #describe(key: string, found: number | GroupError, context: RequestContext): Coordinator {
    if (typeof found === "string") return refuse(key, groupErrorCode(found));
    const broker = this.services.admin.isDown(found) ? undefined : findBroker(this.services.metadata.image, found);
    const endpoint = broker === undefined ? undefined : findClientEndpoint(this.services, broker, context);
    if (endpoint === undefined || this.services.addresses?.mayBeStuck(found, key, context) === true)
      return refuse(key, ErrorCodes.COORDINATOR_NOT_AVAILABLE);
    return newCoordinator({ key, nodeId: found, host: endpoint.host, port: endpoint.port });
  }
}

function refuse(key: string, errorCode: number): Coordinator {
  const errorMessage = errorTable.find((each) => each.code === errorCode)?.message ?? null;
  return { key, nodeId: -1, host: "", port: -1, errorCode, errorMessage };
}
