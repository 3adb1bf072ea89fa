/** The request and response schemas of the console's login routes. */
import { z } from "@hono/zod-openapi";

export const SingleSignOnInfo = z.object({
  loginUrl: z.string().describe("The login page below `console.url`. It is the redirect URI."),
});
export type SingleSignOnInfo = z.infer<typeof SingleSignOnInfo>;

export const Session = z
  .object({
    access: z.enum(["open", "login"]).describe("The effective value of `console.access` at this broker."),
    reason: z
      .string()
      .openapi({ description: "The reason for the value of `access`.", example: "console.access=auto, and the broker has an authorizer" }),
    principal: z.string().nullable().openapi({ description: "The user's principal. Null: not logged in.", example: "User:alice" }),
    groups: z
      .array(z.string())
      .openapi({ description: "The groups from the user's token or single sign-on.", example: ["Group:kafka-admins"] }),
    groupsWarning: z.string().nullable().describe("Why groups are missing or have no effect. Null: all of them count."),
    tenant: z.string().nullable().openapi({ description: "The tenant of which the user is a member.", example: "shop" }),
    administers: z.array(z.string()).describe("The tenants whose administrator the user is."),
    allowed: z
      .object({
        createTopics: z.boolean(),
        writeTopics: z.boolean(),
        silenceFindings: z.boolean(),
        describeCluster: z.boolean(),
        listQuotas: z.boolean(),
      })
      .describe("What the ACLs allow this user. For topics, one name is enough."),
    showsConnectors: z.boolean().describe("Whether `console.connect.urls` is set, and the user may list connectors."),
    by: z.enum(["nothing", "cookie", "password", "token", "certificate"]).describe("How this request was authenticated."),
    endsAtMs: z.number().nullable().describe("When the cookie expires."),
    takesLogins: z.boolean().describe("Whether the broker accepts logins. If not, everybody may do everything."),
    takesPasswords: z.boolean().describe("Whether passwords are accepted, as set by `http.passwords.enable`."),
    hasUsers: z.boolean().describe("Whether the cluster has a user with a password."),
    singleSignOn: SingleSignOnInfo.nullable().describe("The settings of single sign-on. Null: this broker has no OpenID provider."),
  })
  .openapi("Session");
export type Session = z.infer<typeof Session>;

export const Credentials = z
  .strictObject({ user: z.string().min(1).max(1000), password: z.string().min(1).max(4000).openapi({ format: "password" }) })
  .openapi("Credentials");

export const ProviderPage = z.object({ url: z.string().describe("The URL to which the browser must go.") }).openapi("ProviderPage");

export const ProviderSession = Session.extend({
  logoutTicket: z.string().describe("An encrypted value that `DELETE /session/sso` needs to end the session at the provider."),
}).openapi("ProviderSession");
export type ProviderSession = z.infer<typeof ProviderSession>;

export const LogoutHeaders = z.object({
  "weir-logout-ticket": z.string().optional().describe("The `logoutTicket` of this session's login."),
});

export const ProviderLogout = z
  .object({
    url: z.string().nullable().describe("The URL to which the browser must go. Null: no session can be ended at a provider."),
    staysAtProvider: z.boolean().describe("Whether the user came from a provider, and the session there goes on."),
  })
  .openapi("ProviderLogout");
export type ProviderLogout = z.infer<typeof ProviderLogout>;

export const ProviderAnswer = z
  .strictObject({ query: z.string().max(12_000).openapi({ example: "code=a1b2&state=c3d4" }) })
  .openapi("ProviderAnswer");
