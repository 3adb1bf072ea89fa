/**
 * The rules of tenants that ACLs cannot express, and that handlers apply in the middle of a request. Without tenants they reject and hide
 * nothing. `tenants/broker-tenant-guard.ts` implements them, and leads to the reason for each.
 */

import type { Topology } from "../group/streams/topology.ts";
import type { JoinGroupRequest } from "../protocol/messages/join-group.ts";
import type { SyncGroupRequest } from "../protocol/messages/sync-group.ts";
import type { Acl, AclFilter } from "../security/acl.ts";
import type { AclState } from "../security/acl-store.ts";
import type { ApiError } from "./answers.ts";
import type { ConfigFields } from "./config-answers.ts";
import type { RequestContext } from "./handler.ts";
import type { Right } from "./permissions.ts";

export interface TenantGuard {
  /** Returns the users and ACLs that the request may manage. With the permission in `all`, those are all of them. */
  getScope(context: RequestContext, permissions: { readonly all: readonly [Right] }): AccessScope;

  /** Returns an error if the change chooses the brokers or zones of a tenant's topic, and the client may not do that. */
  findPlacementRefusal(context: RequestContext, change: TopicChange): ApiError | undefined;
  /** Returns an error if the changed configs of a tenant's group name its dead-letter topic with the tenant's prefix. */
  findLetterTopicError(context: RequestContext, groupId: string, sets: readonly ChangedConfig[]): ApiError | undefined;
  /** Returns whether the members of tenants may read this broker config. */
  isShownToMembers(config: ConfigFields): boolean;

  /** Returns whether a tenant's user names a topic outside its tenant in a subscription or an assignment. */
  namesForeignTopic(context: RequestContext, request: JoinGroupRequest | SyncGroupRequest): boolean;
  /** Returns whether a streams group's topology names a topic outside the client's tenant. */
  hasForeignTopic(context: RequestContext, topology: Topology): boolean;
  /** Returns a function that removes the topics that the client's tenant neither owns nor reads. */
  hideForeignTopics(context: RequestContext, protocolType: string | undefined): EditEmbeddedTopics;
  /** Like `hideForeignTopics`, but the function also removes the tenant's prefix if the client uses short names. */
  showEmbeddedTopics(context: RequestContext, protocolType: string): EditEmbeddedTopics;
}

/** The users and ACLs that one request may see and change. A tenant's administrator is limited to its tenants. */
export interface AccessScope {
  readonly isWholeCluster: boolean;
  hasUser(user: string): boolean;
  /** Returns whether the ACL is in the scope, and matches the filter. */
  matches(filter: AclFilter, acl: Acl): boolean;
  /** Converts an ACL of the request to its stored form. */
  toStored(acl: Acl): Acl;
  findUserRefusal(user: string): ApiError | undefined;
  /** Returns an error if the client may not add this ACL, or if the isolation of tenants would leave it without effect. */
  findAclRefusal(acl: Acl): ApiError | undefined;
  /** Returns the ACLs to store, each with whether it is in force or only offered. The caller must have validated them. */
  planAdditions(acls: readonly Acl[]): (readonly [Acl, AclState])[];
  /** Calls `add` with undefined if the new ACLs and users fit within their tenant's limit, and otherwise with the error to return. */
  withRoom<Result>(
    added: { readonly acls?: readonly Acl[]; readonly users?: readonly string[] },
    add: (full: ApiError | undefined) => Promise<Result>,
  ): Promise<Result>;
}

export interface TopicChange {
  readonly name: string;
  /**
   * The configs that the request sets or removes. Configs that a forked topic inherits from its source are not among them. So a fork can
   * keep a zone or balancing config that an operator has set on the source.
   */
  readonly configs?: readonly { readonly name: string }[];
  readonly assignments?: readonly unknown[] | null;
}

export interface ChangedConfig {
  readonly name: string;
  readonly value: string | undefined;
}

/** Edits the topics inside the subscription or the assignment of a classic group's member. */
export type EditEmbeddedTopics = (kind: "subscription" | "assignment", bytes: Uint8Array) => Uint8Array;
