/**
 * The HTTP routes for users with SCRAM credentials. These routes hash a password off the event loop, and send only the hash to the broker's
 * Kafka request handler.
 */

import { createRoute } from "@hono/zod-openapi";
import { collectInSlices, groupInSlices } from "../../../base/collections/in-slices.ts";
import { everythingOf, findAcls } from "../../../client/admin/acl-requests.ts";
import { summarizeRoles } from "../../../client/admin/roles.ts";
import { deleteUser, readUsers, setPassword } from "../../../client/admin/users.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { startListing } from "../../../client/start-listing.ts";
import { readAuthorizerSettings } from "../../../config/security/authorizer-settings.ts";
import { Operation } from "../../../security/authorizer.ts";
import { PasswordHasher } from "../../../security/sasl/password-hasher.ts";
import { MIN_ITERATIONS } from "../../../security/scram.ts";
import { type ApiRouter, answers, body, PageQuery, PROBLEMS, pageOf } from "../api-router.ts";
import { searchPage } from "../paging.ts";
import { ApiProblem } from "../problems.ts";
import { mayOnCluster, type Scope } from "../scope.ts";
import { NewPassword, NewUser, User, UserRemoval, UserRow } from "./permission-schemas.ts";

export function addUserRoutes(api: ApiRouter): void {
  const hasher = new PasswordHasher();

  api.openapi(
    createRoute({
      method: "get",
      path: "/access/users",
      operationId: "listUsers",
      summary: "List the users that have a password",
      request: { query: PageQuery },
      responses: { 200: answers(pageOf(UserRow), "One page of results, in order of name."), ...PROBLEMS },
    }),
    async (context) => {
      const users = await readUsers(context.var.kafka, null);
      const { items, total } = await searchPage(startListing(context.var.services), users, context.req.valid("query"), ({ name }) => [
        name,
      ]);
      return context.json({ items: await addPermissions(context.var, items), total }, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/access/users",
      operationId: "createUser",
      summary: "Create a user",
      request: { body: body(NewUser, "The user to create. The name must be new.") },
      responses: { 201: answers(User, "All running brokers know the user."), ...PROBLEMS },
    }),
    async (context) => {
      const { name, password, mechanisms } = context.req.valid("json");
      if ((await readUsers(context.var.kafka, name)).length > 0)
        throw new ApiProblem(409, "user-already-exists", `the user ${JSON.stringify(name)} exists already`);
      const user = { name, credentials: [...new Set(mechanisms)].sort().map((mechanism) => ({ mechanism, iterations: MIN_ITERATIONS })) };
      await setPassword(context.var.kafka, hasher, user, password);
      return context.json(user, 201);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/access/users/password",
      operationId: "changePassword",
      summary: "Change the password of a user",
      request: { body: body(NewPassword, "The new password. It replaces the password of every SCRAM mechanism that the user has.") },
      responses: { 200: answers(User, "No running broker accepts the old password."), ...PROBLEMS },
    }),
    async (context) => {
      const { name, password } = context.req.valid("json");
      const user = await readUser(context.var.kafka, name);
      await setPassword(context.var.kafka, hasher, user, password);
      return context.json(user, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/access/users/remove",
      operationId: "deleteUser",
      summary: "Delete a user",
      request: { body: body(UserRemoval, "The user to delete. The user's connections and delegation tokens end. ACLs and quotas stay.") },
      responses: { 200: answers(User, "The deleted user."), ...PROBLEMS },
    }),
    async (context) => {
      const { name } = context.req.valid("json");
      const user = await readUser(context.var.kafka, name);
      await deleteUser(context.var.kafka, user);
      return context.json(user, 200);
    },
  );
}

async function readUser(kafka: KafkaClient, name: string): Promise<User> {
  const [user] = await readUsers(kafka, name);
  if (user === undefined) throw new ApiProblem(404, "user-not-found", `there is no user ${JSON.stringify(name)}`);
  return user;
}

async function addPermissions(scope: Scope, users: readonly User[]): Promise<UserRow[]> {
  const settings = readAuthorizerSettings(scope.services.config);
  const acls = settings === undefined ? [] : await findAcls(scope.kafka, [everythingOf(null)]);
  const slices = startListing(scope.services);
  const held = await groupInSlices(slices, acls, ({ principal }) => principal);
  const superUsers = mayOnCluster(scope, Operation.DESCRIBE_CONFIGS) ? settings?.superUsers : undefined;
  return collectInSlices(slices, users, (user) => ({
    ...user,
    roles: summarizeRoles(held.get(`User:${user.name}`) ?? []).flatMap(({ role }) => role ?? []),
    isSuperUser: superUsers?.has(`User:${user.name}`),
  }));
}
