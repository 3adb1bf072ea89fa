/** The HTTP routes that log a browser in and out. Programs need none: they send HTTP Basic, a token or a certificate each time. */

import { createRoute } from "@hono/zod-openapi";
import { hostOf } from "../../../base/ip-address.ts";
import { AclResource, Operation } from "../../../security/authorizer.ts";
import { isGroup } from "../../../security/sasl/token-groups.ts";
import type { Login, Logins } from "../../access/logins.ts";
import { toWho } from "../../users/http-user.ts";
import { type ApiEnv, type ApiRouter, answers, body, PROBLEMS } from "../api-router.ts";
import { mayOnAny, mayOnCluster } from "../scope.ts";
import { Credentials, LogoutHeaders, ProviderAnswer, ProviderLogout, ProviderPage, ProviderSession, Session } from "./session-schemas.ts";

const COMMON = { path: "/session" as const, security: [] };

function describe(logins: Logins, { services }: ApiEnv["Variables"], login: Login): Session {
  const { authorizer, config } = services;
  const { by, principal, groups = [], session } = login;
  const scope = { services, user: login };
  const isAdmitted = by !== "nothing" || logins.access.mode === "open";
  const onAnyTopic = (operation: Operation): boolean => mayOnAny(scope, operation, AclResource.TOPIC);
  const mayCreate = onAnyTopic(Operation.CREATE) || mayOnCluster(scope, Operation.CREATE);
  const hasConnect = config.getList("console.connect.urls").length > 0;
  return {
    access: logins.access.mode === "open" ? "open" : "login",
    reason: logins.access.reason,
    principal: by === "nothing" ? null : principal,
    groups: groups.filter(isGroup),
    groupsWarning: logins.findGroupsWarning(login),
    tenant: authorizer.findTenant(login)?.name ?? null,
    administers: authorizer.listAdministered(toWho(login)).map(({ name }) => name),
    allowed: {
      createTopics: isAdmitted && mayCreate,
      writeTopics: isAdmitted && onAnyTopic(Operation.WRITE),
      silenceFindings: isAdmitted && mayOnCluster(scope, Operation.ALTER_CONFIGS),
      describeCluster: isAdmitted && mayOnCluster(scope, Operation.DESCRIBE),
      listQuotas: isAdmitted && mayOnCluster(scope, Operation.DESCRIBE_CONFIGS),
    },
    showsConnectors: isAdmitted && hasConnect && mayOnCluster(scope, Operation.DESCRIBE),
    by,
    endsAtMs: session?.endsAtMs ?? null,
    takesLogins: logins.takesLogins,
    takesPasswords: logins.takesPasswords,
    hasUsers: logins.hasUsers,
    singleSignOn: logins.singleSignOn === undefined ? null : { loginUrl: logins.singleSignOn.settings.redirectUrl },
  };
}

export function addSessionRoutes(api: ApiRouter, logins: Logins): void {
  api.openapi(
    createRoute({
      ...COMMON,
      method: "get",
      operationId: "getSession",
      summary: "Show who is logged in, and whether a login is needed",
      responses: { 200: answers(Session, "The session. A user who is not logged in receives it too."), ...PROBLEMS },
    }),
    (context) => context.json(describe(logins, context.var, context.var.user as Login), 200),
  );

  api.openapi(
    createRoute({
      ...COMMON,
      method: "post",
      operationId: "logIn",
      summary: "Log in with a password",
      description: "Sets a cookie that every broker accepts. It ends after `console.session.ms`, or when its user changes or is deleted.",
      request: { body: body(Credentials, "The name and password of a user of the cluster.") },
      responses: { 200: answers(Session, "The new session."), ...PROBLEMS },
    }),
    async (context) => {
      const { user, password } = context.req.valid("json");
      const { login, cookie } = await logins.logIn(context.req.raw, context.env.caller, user, password);
      context.header("set-cookie", cookie);
      return context.json(describe(logins, context.var, login), 200);
    },
  );

  api.openapi(
    createRoute({
      ...COMMON,
      method: "delete",
      operationId: "logOut",
      summary: "Log out",
      description: "Removes the cookie from the browser, and every broker rejects it. After status 503 the session may still be valid.",
      responses: { 204: { description: "The session has ended, or nobody was logged in." }, ...PROBLEMS },
    }),
    async (context) => {
      context.header("set-cookie", await logins.logOut(context.req.raw, context.var.user as Login));
      return context.body(null, 204);
    },
  );
  addSingleSignOnRoutes(api, logins);
}

function addSingleSignOnRoutes(api: ApiRouter, logins: Logins): void {
  api.openapi(
    createRoute({
      ...COMMON,
      path: "/session/sso",
      method: "post",
      operationId: "beginSingleSignOn",
      summary: "Begin a login at the OpenID provider",
      description: "Sets a cookie, with which any broker can finish the login within 15 minutes.",
      responses: { 200: answers(ProviderPage, "The provider's login page."), ...PROBLEMS },
    }),
    async (context) => {
      const { url, cookie } = await logins.beginSingleSignOn(context.req.raw, context.env.caller);
      context.header("set-cookie", cookie);
      return context.json({ url }, 200);
    },
  );

  api.openapi(
    createRoute({
      ...COMMON,
      path: "/session/sso/finish",
      method: "post",
      operationId: "finishSingleSignOn",
      summary: "Finish a login at the OpenID provider",
      description: "Sets a cookie that every broker accepts. It ends after `console.session.ms`.",
      request: { body: body(ProviderAnswer, "The query with which the provider has sent the browser back.") },
      responses: { 200: answers(ProviderSession, "The new session."), ...PROBLEMS },
    }),
    async (context) => {
      const { query } = context.req.valid("json");
      const { login, cookie, logoutTicket } = await logins.finishSingleSignOn(context.req.raw, context.env.caller, query);
      context.header("set-cookie", cookie);
      return context.json({ ...describe(logins, context.var, login), logoutTicket }, 200);
    },
  );

  api.openapi(
    createRoute({
      ...COMMON,
      path: "/session/sso",
      method: "delete",
      operationId: "endSingleSignOn",
      summary: "Log out, and begin the logout at the OpenID provider",
      description: "Ends the session as `DELETE /session` does, even if the provider is unavailable and the status is 503.",
      request: { headers: LogoutHeaders },
      responses: { 200: answers(ProviderLogout, "The provider's logout page."), ...PROBLEMS },
    }),
    async (context) => {
      const login = context.var.user as Login;
      context.header("set-cookie", await logins.logOut(context.req.raw, login));
      const findPage = login.session?.findProviderLogout;
      const url = await findPage?.(hostOf(login.remoteAddress), context.req.valid("header")["weir-logout-ticket"] ?? "");
      return context.json({ url: url ?? null, staysAtProvider: findPage !== undefined && url === undefined }, 200);
    },
  );
}

/** Registers the authentication schemes in the OpenAPI document, and returns the value for its `security` field. */
export function addSecuritySchemes({ openAPIRegistry }: ApiRouter, logins: Logins): Record<string, string[]>[] {
  const schemes = {
    password: {
      type: "http",
      scheme: "basic",
      description: "The name and password of a user of the cluster. With HTTPS, a client certificate works too.",
    },
    token: { type: "http", scheme: "bearer", bearerFormat: "JWT", description: "A token that a listener accepts by OAUTHBEARER." },
    cookie: { type: "apiKey", in: "cookie", name: logins.cookieName, description: "The session cookie from POST /session." },
  } as const;
  for (const [name, scheme] of Object.entries(schemes)) openAPIRegistry.registerComponent("securitySchemes", name, scheme);
  if (!logins.takesLogins) return [];
  return [...Object.keys(schemes).map((name) => ({ [name]: [] })), ...(logins.access.mode === "open" ? [{}] : [])];
}
