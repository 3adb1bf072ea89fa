/** What the routes for groups know of one request. */

import type { KafkaClient } from "../../../client/kafka-client.ts";
import { AclResource, Operation } from "../../../security/authorizer.ts";
import type { ConsoleServices } from "../../console-services.ts";
import { toWho } from "../../users/http-user.ts";
import type { ApiEnv } from "../api-router.ts";

/** The handlers check all permissions. They are asked here first, so that a page does not fill the audit log with refusals. */
export interface GroupScope {
  readonly kafka: KafkaClient;
  readonly services: ConsoleServices;
  mayDescribeGroup(groupId: string): boolean;
  mayDescribeTopic(topic: string): boolean;
  mayReadTopic(topic: string): boolean;
}

export function toGroupScope({ kafka, services, user }: Pick<ApiEnv["Variables"], "kafka" | "services" | "user">): GroupScope {
  const who = toWho(user);
  const may = (operation: Operation, type: AclResource) => (name: string) =>
    services.authorizer.isAllowed(who, operation, type, name, true);
  return {
    kafka,
    services,
    mayDescribeGroup: may(Operation.DESCRIBE, AclResource.GROUP),
    mayDescribeTopic: may(Operation.DESCRIBE, AclResource.TOPIC),
    mayReadTopic: may(Operation.READ, AclResource.TOPIC),
  };
}
