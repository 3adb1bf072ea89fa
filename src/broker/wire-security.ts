/**
 * Constructs the authentication and authorization of a broker's clients. Authentication is set up when the broker has registered (step 5 of
 * `wire-up.ts`). The authorizer and the quotas follow before the first client is served (step 7).
 */

import type { TenantGuard } from "../api/tenant-guard.ts";
import { makeTenantGuard } from "../api/tenants/broker-tenant-guard.ts";
import { PeriodicTasks } from "../base/periodic.ts";
import { readAuthorizerSettings } from "../config/security/authorizer-settings.ts";
import { listLastPasswordListeners } from "../config/security/console-access.ts";
import { findTenant, listTenants, TENANTS, toTenantPrefix } from "../metadata/maps/tenants.ts";
import { toCondition } from "../protocol/causes/conditions.ts";
import { AclAuthorizer } from "../security/acl-authorizer.ts";
import { ALLOW_ALL, type Authorizer } from "../security/authorizer.ts";
import { CREDENTIALS, CredentialStore } from "../security/credential-store.ts";
import { createMissingUsers, type FirstUser, warnIfOtherPassword } from "../security/first-users.ts";
import { PasswordFiles, READ_EVERY_MS } from "../security/password-files.ts";
import { Quotas } from "../security/quotas.ts";
import type { IssuerKeys, MechanismFactory } from "../security/sasl/exchange.ts";
import { makeMechanisms } from "../security/sasl/mechanisms.ts";
import type { TenantLookup } from "../security/tenant-lookup.ts";
import { listClientMembers } from "../security/tenants/assigned-names.ts";
import { ImageTenants } from "../security/tenants/image-tenants.ts";
import { findLoginObjection } from "../security/tenants/member-logins.ts";
import { TenantBoundary } from "../security/tenants/tenant-boundary.ts";
import { TenantQuotas } from "../security/tenants/tenant-quotas.ts";
import { TokenExpiry } from "../security/token-expiry.ts";
import { TOKENS, TokenStore } from "../security/token-store.ts";
import type { Connection } from "../server/connection.ts";
import { TenantConnections } from "../server/tenant-connections.ts";
import type { RegisteredParts } from "./parts.ts";
import type { Service } from "./services.ts";
import { enableHttpLogins } from "./wire-http.ts";

export function wireTenantLookup(metadata: Pick<RegisteredParts["metadata"], "image">): TenantLookup {
  return new ImageTenants(metadata);
}

export interface Logins {
  readonly credentials: CredentialStore;
  readonly tokens: TokenStore;
  readonly issuerKeys: readonly IssuerKeys[];
  /** Sets up the SCRAM users that the option `--add-scram` lists. Rejects with a `Trouble` error if that fails. */
  setUpUsers(firstUsers: readonly FirstUser[]): Promise<void>;
  /** Stops the expiry of delegation tokens. */
  close(): void;
}

/** Tells the server who may log in, and ends the connections of users and tokens that are no longer valid. */
export function wireLogins({ config, world, metadata, server }: RegisteredParts, kerberos?: MechanismFactory): Logins {
  const { clock, random } = world;
  const credentials = new CredentialStore({ metadata, random });
  const tokens = new TokenStore({ metadata, clock, secretKey: config.get("delegation.token.secret.key") ?? "" });
  const listWithClients = TENANTS.derive((image) => listTenants(image).filter(({ clients }) => clients !== undefined));
  const listMembers = (clientId: string): readonly string[] => listClientMembers(listWithClients(metadata.image), clientId);
  const accounts = { store: credentials, tokens, kerberos, listMembers };
  const { mechanisms, issuerKeys } = makeMechanisms(accounts, config, { ...world, closed: server.closed });
  server.mechanisms = mechanisms;
  const expiry = new TokenExpiry({
    ...world,
    tokens,
    checkEveryMs: config.getNumber("delegation.token.expiry.check.interval.ms"),
    deadlineMs: config.getNumber("request.timeout.ms"),
    endLogins: () => server.checkLogins(),
  });
  CREDENTIALS.onChange(metadata, () => server.checkLogins());
  TOKENS.onChange(metadata, () => expiry.tokensChanged());
  const tasks = new PeriodicTasks(world);
  const setUpUsers = async (firstUsers: readonly FirstUser[]): Promise<void> => {
    const parts = { credentials, logger: world.logger, deadlineMs: config.getNumber("request.timeout.ms") };
    const followed = firstUsers.filter(({ file }) => file !== undefined && config.get("scram.password.files.follow") === "true");
    await createMissingUsers(firstUsers, { ...parts, nodeId: config.nodeId, followed });
    for (const user of firstUsers) if (!followed.includes(user)) await warnIfOtherPassword(user, parts);
    if (followed.length === 0) return;
    const files = new PasswordFiles(parts);
    await files.follow(followed);
    tasks.every(READ_EVERY_MS, () => files.follow(followed));
  };
  const close = (): void => {
    tasks.close();
    expiry.close();
  };
  return { credentials, tokens, issuerKeys, setUpUsers, close };
}

function followTenants({ metadata, server }: RegisteredParts, { isEnabled }: Authorizer): void {
  server.findObjection = (principal) => findLoginObjection(metadata.image, isEnabled, principal);
  let known = new Set(TENANTS.resources(metadata.image));
  const endLogins = (): void => {
    const present = new Set(TENANTS.resources(metadata.image));
    const added = present.difference(known);
    known = present;
    server.checkLogins();
    server.endMemberLogins(added);
  };
  // Check the existing connections once now. Clients may have authenticated with certificates while the broker was starting and did not
  // know the tenants yet.
  endLogins();
  TENANTS.onChange(metadata, endLogins);
}

/**
 * Warns that SCRAM passwords still work over HTTP although no Kafka listener accepts passwords. It logs once, at the start or when the
 * cluster gets its first user with a password.
 */
function warnOfHttpPasswords({ config, world, metadata }: RegisteredParts, logins: Logins): void {
  const listeners = listLastPasswordListeners(config);
  if (listeners.length === 0) return;
  let hasWarned = false;
  const check = (): void => {
    if (hasWarned || logins.credentials.users().length === 0) return;
    hasWarned = true;
    const message =
      "Kafka's listeners accept no passwords, but stored SCRAM passwords still work over HTTP: " +
      "set http.passwords.enable to false to reject them, or to true to keep them";
    world.logger.warn("config.warning", message, { key: listeners.join(", ") });
  };
  check();
  CREDENTIALS.onChange(metadata, check);
}

export interface Security extends Logins, Service {
  readonly authorizer: Authorizer;
  readonly quotas: Quotas;
  readonly tenantGuard: TenantGuard;
}

export function wireSecurity(parts: RegisteredParts, logins: Logins): Security {
  const { config, world, metadata, server, authenticator } = parts;
  const { clock, logger, metrics } = world;
  const { credentials } = logins;
  const settings = readAuthorizerSettings(config);
  const boundary = new TenantBoundary(metadata);
  const authorizer = settings === undefined ? ALLOW_ALL : new AclAuthorizer({ settings, boundary, metadata, logger, metrics });
  if (authenticator !== undefined)
    enableHttpLogins(authenticator, { config, metadata, credentials, authorizer, mechanisms: server.mechanisms });
  followTenants(parts, authorizer);
  warnOfHttpPasswords(parts, logins);
  const tenantQuotas = new TenantQuotas({ config, clock, metrics, metadata });
  const quotas = new Quotas({ config, clock, metrics, metadata, tenantQuotas });
  server.limitAddresses((host) => quotas.countConnection(host));
  const tenantConnections = new TenantConnections<Connection>(
    (listener) => server.findFullLimit(listener),
    (name) => findTenant(metadata.image, name),
  );
  server.limitTenants(tenantQuotas, tenantConnections);
  server.renameForTenants((who) => {
    const tenant = authorizer.findTenant(who);
    return tenant === undefined ? "" : toTenantPrefix(tenant.name);
  });
  const tenantGuard = makeTenantGuard({ authorizer, config, credentials, metadata });
  return { ...logins, authorizer, quotas, tenantGuard, getWarnings: () => server.certificates.listWarnings().map(toCondition) };
}
