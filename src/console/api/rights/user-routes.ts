/** Users with SCRAM credentials. A password is hashed on the runtime's threads, and only the result reaches the handler. */
import { createRoute } from "@hono/zod-openapi";
import { everythingOf, findAcls } from "../../../client/admin/acl-requests.ts";
import { expectNone } from "../../../client/client-troubles.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { readAuthorizerSettings } from "../../../config/security/authorizer-settings.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import {
  type AlterUserScramCredentialsRequest,
  alterUserScramCredentialsApi,
  newAlterUserScramCredentialsRequest,
} from "../../../protocol/messages/alter-user-scram-credentials.ts";
import {
  describeUserScramCredentialsApi,
  newDescribeUserScramCredentialsRequest,
} from "../../../protocol/messages/describe-user-scram-credentials.ts";
import { Operation } from "../../../security/authorizer.ts";
import { summarizeRoles } from "../../../security/roles.ts";
import { PasswordHasher } from "../../../security/sasl/password-hasher.ts";
import { findScramMechanism, MIN_ITERATIONS, randomText, scramTypeOf } from "../../../security/scram.ts";
import type { ConsoleServices } from "../../console-services.ts";
import { type ApiRouter, answers, body, PageQuery, PROBLEMS, pageOf } from "../api-router.ts";
import { ApiProblem } from "../problems.ts";
import { mayOnCluster, type Visit } from "./access-routes.ts";
import { NewPassword, NewUser, TAGS, User, UserRemoval, UserRow } from "./rights-schemas.ts";
import { searchPage } from "./search-page.ts";

export function addUserRoutes(api: ApiRouter, { random }: ConsoleServices): void {
  const hasher = new PasswordHasher();
  async function setPassword(kafka: KafkaClient, { name, credentials }: User, password: string): Promise<void> {
    const changes = credentials.map(async ({ mechanism, iterations }) => {
      const salt = Buffer.from(randomText(random));
      const saltedPassword = await hasher.salt(mechanism, password, salt, iterations);
      return { upsertions: [{ name, mechanism: scramTypeOf(mechanism), iterations, salt, saltedPassword }] };
    });
    await alterUser(kafka, name, await Promise.all(changes));
  }

  api.openapi(
    createRoute({
      method: "get",
      path: "/access/users",
      operationId: "listUsers",
      summary: "List the users that have a password",
      tags: TAGS,
      request: { query: PageQuery },
      responses: { 200: answers(pageOf(UserRow), "By name."), ...PROBLEMS },
    }),
    async (context) => {
      const { items, total } = searchPage(await readUsers(context.var.kafka, null), context.req.valid("query"), ({ name }) => [name]);
      return context.json({ items: await addRights(context.var, items), total }, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/access/users",
      operationId: "createUser",
      summary: "Create a user",
      tags: TAGS,
      request: { body: body(NewUser, "The name must be new.") },
      responses: { 201: answers(User, "All running brokers know the user."), ...PROBLEMS },
    }),
    async (context) => {
      const { name, password, mechanisms } = context.req.valid("json");
      if ((await readUsers(context.var.kafka, name)).length > 0)
        throw new ApiProblem(409, "user-already-exists", `the user ${JSON.stringify(name)} exists already`);
      const user = { name, credentials: [...new Set(mechanisms)].sort().map((mechanism) => ({ mechanism, iterations: MIN_ITERATIONS })) };
      await setPassword(context.var.kafka, user, password);
      return context.json(user, 201);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/access/users/password",
      operationId: "changePassword",
      summary: "Change the password of a user",
      tags: TAGS,
      request: { body: body(NewPassword, "It replaces the password of every mechanism that the user has.") },
      responses: { 200: answers(User, "No running broker accepts the old password."), ...PROBLEMS },
    }),
    async (context) => {
      const { name, password } = context.req.valid("json");
      const user = await readUser(context.var.kafka, name);
      await setPassword(context.var.kafka, user, password);
      return context.json(user, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/access/users/remove",
      operationId: "deleteUser",
      summary: "Delete a user",
      tags: TAGS,
      request: { body: body(UserRemoval, "The user's connections and delegation tokens end. ACLs and quotas stay.") },
      responses: { 200: answers(User, "What was deleted."), ...PROBLEMS },
    }),
    async (context) => {
      const { name } = context.req.valid("json");
      const user = await readUser(context.var.kafka, name);
      const changes = user.credentials.map(({ mechanism }) => ({ deletions: [{ name, mechanism: scramTypeOf(mechanism) }] }));
      await alterUser(context.var.kafka, name, changes);
      return context.json(user, 200);
    },
  );
}

/** null: all users. */
function readUsers(kafka: KafkaClient, name: string | null): Promise<readonly User[]> {
  return kafka.retrying(async () => {
    const request = newDescribeUserScramCredentialsRequest({ users: name === null ? null : [{ name }] });
    const { errorCode, errorMessage, results } = await (await kafka.any()).request(describeUserScramCredentialsApi, request);
    expectNone(errorCode, "users cannot be listed", errorMessage);
    return results.flatMap(({ user, credentialInfos, ...result }) => {
      if (result.errorCode === ErrorCodes.RESOURCE_NOT_FOUND) return [];
      expectNone(result.errorCode, `user ${JSON.stringify(user)}`, result.errorMessage);
      const credentials = credentialInfos.map(({ mechanism, iterations }) => ({ mechanism: findScramMechanism(mechanism)!, iterations }));
      return [{ name: user, credentials }];
    });
  });
}

async function readUser(kafka: KafkaClient, name: string): Promise<User> {
  const [user] = await readUsers(kafka, name);
  if (user === undefined) throw new ApiProblem(404, "user-not-found", `there is no user ${JSON.stringify(name)}`);
  return user;
}

/** Kafka's protocol takes one change of a user in a request. */
async function alterUser(kafka: KafkaClient, name: string, changes: readonly Partial<AlterUserScramCredentialsRequest>[]): Promise<void> {
  for (const change of changes) {
    await kafka.retrying(async () => {
      const { results } = await (await kafka.any()).request(alterUserScramCredentialsApi, newAlterUserScramCredentialsRequest(change));
      // A deletion that is retried may have happened already.
      for (const { errorCode, errorMessage } of results)
        if (errorCode !== ErrorCodes.RESOURCE_NOT_FOUND) expectNone(errorCode, `user ${JSON.stringify(name)}`, errorMessage);
    });
  }
}

async function addRights(visit: Visit, users: readonly User[]): Promise<UserRow[]> {
  const settings = readAuthorizerSettings(visit.services.config);
  const acls = settings === undefined ? [] : await findAcls(visit.kafka, [everythingOf(null)]);
  const held = Map.groupBy(acls, ({ principal }) => principal);
  const superUsers = mayOnCluster(visit, Operation.DESCRIBE_CONFIGS) ? settings?.superUsers : undefined;
  return users.map((user) => ({
    ...user,
    roles: summarizeRoles(held.get(`User:${user.name}`) ?? []).flatMap(({ role }) => role ?? []),
    isSuperUser: superUsers?.has(`User:${user.name}`),
  }));
}
