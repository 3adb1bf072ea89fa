/** Handlers and a registry over fakes, for tests of `_schemas`, of topics that demand schemas, and of the registry's permissions. */

import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { ConfigResourceType } from "../../../src/protocol/config-resource.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../../src/protocol/messages/create-acls.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../src/protocol/messages/create-topics.ts";
import {
  incrementalAlterConfigsApi,
  newAlterableConfig,
  newAlterConfigsResource,
  newIncrementalAlterConfigsRequest,
} from "../../../src/protocol/messages/incremental-alter-configs.ts";
import type { Caller } from "../../../src/registry/cluster/registry-call.ts";
import type { RegistryPort } from "../../../src/registry/registry.ts";
import { type Acl, PatternType, Permission } from "../../../src/security/acl.ts";
import { AclResource } from "../../../src/security/authorizer.ts";
import { drive } from "../controller/cluster-harness.ts";
import { ApiHarness } from "./api-harness.ts";

export const SECURED = { "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:ANONYMOUS" };

export const avroRecord = (name: string, fields: readonly object[] = []) => ({ schema: JSON.stringify({ type: "record", name, fields }) });

export function topicAcl(user: string, operation: number, resourceName: string, more: Partial<Acl> = {}): Acl {
  const usual = { resourceType: AclResource.TOPIC, patternType: PatternType.LITERAL, host: "*", permission: Permission.ALLOW };
  return { ...usual, principal: `User:${user}`, operation, resourceName, ...more };
}

export class GuardedApi extends ApiHarness {
  /** `line`: "GET /subjects". */
  async ask(line: string, body?: object, caller: Caller = "broker", registry: RegistryPort = this.services.registry) {
    const [method = "", target = ""] = line.split(" ");
    const request = { method, target, body: Buffer.from(body === undefined ? "" : JSON.stringify(body)) };
    const answer = await drive(this.clock, registry.ask(request, caller));
    const text = Buffer.from(answer.body).toString();
    return { status: answer.status, text, json: /^[[{\d]/.test(text) ? JSON.parse(text) : undefined };
  }

  async register(subject: string, body: object): Promise<{ readonly id: number; readonly guid: string }> {
    const { status, text, json } = await this.ask(`POST /subjects/${encodeURIComponent(subject)}/versions`, body);
    if (status !== 200) throw new Error(text);
    return json;
  }

  async create(name: string, settings: Readonly<Record<string, string>>, numPartitions = 1) {
    const configs = Object.entries(settings).map(([setting, value]) => ({ name: setting, value }));
    const topics = [newCreatableTopic({ name, numPartitions, replicationFactor: -1, configs })];
    return (await this.callOverWire(createTopicsApi, 7, newCreateTopicsRequest({ topics }))).topics[0]!;
  }

  /** null removes a setting. */
  async alter(resourceName: string, settings: Readonly<Record<string, string | null>>) {
    const configs = Object.entries(settings).map(([name, value]) =>
      newAlterableConfig({ name, value, configOperation: value === null ? 1 : 0 }),
    );
    const resources = [newAlterConfigsResource({ resourceType: ConfigResourceType.TOPIC, resourceName, configs })];
    const answer = this.callOverWire(incrementalAlterConfigsApi, 1, newIncrementalAlterConfigsRequest({ resources }));
    return (await drive(this.clock, answer)).responses[0]!;
  }

  /** As the super user. */
  async addAcls(...acls: readonly Acl[]): Promise<void> {
    const creations = acls.map(({ patternType, permission, ...acl }) =>
      newAclCreation({ ...acl, resourcePatternType: patternType, permissionType: permission }),
    );
    const { principal } = this.connection;
    this.connection.principal = "User:ANONYMOUS";
    const { results } = await drive(this.clock, this.callOverWire(createAclsApi, 3, newCreateAclsRequest({ creations })));
    this.connection.principal = principal;
    for (const { errorCode, errorMessage } of results) if (errorCode !== 0) throw new Error(`${errorCode} ${errorMessage}`);
  }
}
