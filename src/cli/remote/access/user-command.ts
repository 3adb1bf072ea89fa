/** `weir user list|create|set-password|delete`. */

import { toShellWord } from "../../../base/text/shell-word.ts";
import { toUserName } from "../../../base/text/typed-name.ts";
import { escapeControls, ignoreTrouble, invalidValue, keepTrouble, nonRetryable, type Trouble, usage } from "../../../base/trouble.ts";
import { createAcls, everythingOf, findAcls } from "../../../client/admin/acl-requests.ts";
import { describeUnchecked, type OldPasswords, readOldPasswords } from "../../../client/admin/findings/old-passwords.ts";
import { summarizeRoles } from "../../../client/admin/roles.ts";
import { deleteUser, readUsers, type ScramUser, setPassword } from "../../../client/admin/users.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { PasswordHasher } from "../../../security/sasl/password-hasher.ts";
import { MAX_ITERATIONS, MIN_ITERATIONS, randomText, SCRAM_MECHANISMS, type ScramMechanism } from "../../../security/scram.ts";
import { counted, renderJson, renderTable } from "../../output.ts";
import { writeLine } from "../../terminal.ts";
import type { BrokerFlags, BrokerSession } from "../broker-session.ts";
import { CELL_CHARACTERS, escapeInvisible, showClientId, showFirst } from "../client-text.ts";
import { reportDeletions } from "../outcomes.ts";
import { ClientFile } from "./client-file.ts";
import { readNewPassword } from "./password-input.ts";
import { planRoles, type RoleWords } from "./role-command.ts";

const NAMED_APPLICATIONS = 10;

export interface PasswordRequest {
  readonly passwordFile?: string;
  readonly generate: boolean;
  readonly mechanism: readonly string[];
  readonly iterations?: number;
}
export interface Creation extends PasswordRequest, Omit<RoleWords, "user">, BrokerFlags {
  readonly ifNotExists: boolean;
  readonly role: readonly string[];
  readonly clientFile?: string;
}
export interface Removal {
  readonly ifExists: boolean;
  readonly force: boolean;
}

/**
 * Reads the ACLs of a principal, or of all principals for null. Returns undefined if the cluster has no authorizer, or does not let this
 * user read ACLs.
 */
const tryReadAcls = (client: KafkaClient, principal: string | null) => findAcls(client, [everythingOf(principal)]).catch(ignoreTrouble);

export async function listUsers({ client, output, print }: BrokerSession): Promise<void> {
  const all = await readUsers(client, null);
  const acls = await tryReadAcls(client, null);
  const held = acls && Map.groupBy(acls, ({ principal }) => principal);
  const rolesOf = (name: string) => held && summarizeRoles(held.get(`User:${name}`) ?? []).map(({ role }) => role ?? "other ACLs");
  const users = all
    .map((user) => ({ ...user, roles: rolesOf(user.name) ?? null }))
    .sort((left, right) => (left.name < right.name ? -1 : 1));
  const rows = users.map(({ name, credentials, roles }) => [
    name,
    credentials.map(({ mechanism }) => mechanism).join(","),
    roles?.join(","),
  ]);
  await print(output === "json" ? renderJson({ users }) : renderTable(["user", "mechanisms", "roles"], rows));
}

export async function createUser(session: BrokerSession, given: string, request: Creation): Promise<void> {
  const { client, output, print, warn } = session;
  const name = parseName(given);
  const credentials = chooseCredentials(request, []);
  const word = toShellWord(name);
  const granted = await planRoles(session, request.role, { ...request, user: [`User:${name}`] });
  if ((await readUsers(client, name)).length > 0) {
    const message = `user ${escapeControls(name)} exists already`;
    const remedy = `\`weir user set-password ${word}\` changes its password`;
    if (!request.ifNotExists) throw nonRetryable("user-already-exists", message, remedy);
    if (granted.length > 0) await createAcls(client, granted);
    if (request.clientFile !== undefined) warn("the file of --client-file is not written, because the user's password is not known");
    await print(output === "json" ? renderJson({ user: name, created: false }) : `${message}\n`);
    return;
  }
  const before = await tryReadAcls(client, `User:${name}`);
  const { clientFile, passwordFile } = request;
  const password = await choosePassword(session, { ...request, generate: request.generate || (!!clientFile && !passwordFile) });
  // The user comes last. If an earlier step fails, the same command can be repeated.
  using file = clientFile === undefined ? undefined : new ClientFile(clientFile, request, { name, credentials }, password);
  if (granted.length > 0) await createAcls(client, granted);
  await setPassword(client, new PasswordHasher(), { name, credentials }, password);
  file?.keep();
  const shown = request.generate ? password : undefined;
  await print(
    output === "json" ? renderJson({ user: name, created: true, credentials, password: shown }) : renderStored("created user", name, shown),
  );
  if (before !== undefined && before.length > 0) warn(`the new user has ACLs already; \`weir acl roles --user ${word}\` shows them`);
  else if (before !== undefined && granted.length === 0 && output === "table")
    writeLine(2, `next: weir acl grant ROLE --user ${word} --topic TOPIC`);
}

export async function changePassword(session: BrokerSession, given: string, request: PasswordRequest): Promise<void> {
  const { client, output, print, warn } = session;
  const { name, credentials: present } = await readUser(client, parseName(given));
  const credentials = chooseCredentials(request, present);
  const password = await choosePassword(session, request);
  const nodeIds = await client.retrying(() => client.listBrokers());
  const read = () => readOldPasswords(client, `User:${name}`, nodeIds);
  const isOwn = name === client.options.login?.user;
  // The command cannot log in after it has changed its own password. So it connects to all brokers now, and leaves itself out below.
  if (isOwn) await read();
  await setPassword(client, new PasswordHasher(), { name, credentials }, password);
  const shown = request.generate ? password : undefined;
  if (output !== "json") await print(renderStored("set the password of user", name, shown));
  const found = await read();
  const applications = found.applications.filter(({ clientId }) => !isOwn || clientId !== client.options.clientId);
  const oldPassword = { ...found, applications };
  if (output === "json") await print(escapeInvisible(renderJson({ user: name, credentials, password: shown, oldPassword })));
  for (const warning of listWarnings(name, oldPassword)) warn(warning);
}

function listWarnings(user: string, { applications, uncheckedBrokers }: OldPasswords): string[] {
  const unchecked = uncheckedBrokers.length > 0 ? [describeUnchecked(uncheckedBrokers)] : [];
  if (applications.length === 0) return unchecked;
  const named = applications.slice(0, NAMED_APPLICATIONS).map(({ clientId, addresses, connections }) => {
    const who = `client ${showClientId(clientId, CELL_CHARACTERS)} at ${showFirst(addresses)}`;
    return `${who} has ${counted(connections, "connection")} with the old password`;
  });
  const command = `weir cluster clients --user ${toShellWord(user)} --problems`;
  const advice = `${counted(applications.length, "application")} will fail at the next connection, unless restarted with the new password; \`${command}\` lists them`;
  return [...named, advice, ...unchecked];
}

export async function deleteUsers(session: BrokerSession, given: readonly string[], { ifExists, force }: Removal): Promise<number> {
  const { client, warn } = session;
  const own = client.options.login?.user;
  // The command's own user is deleted last, because its login must work until the end.
  const names = [...new Set(given.map(parseName))].sort((left, right) => Number(left === own) - Number(right === own));
  if (own !== undefined && names.includes(own) && !force)
    throw usage(
      `this command authenticates as ${escapeControls(own)}, and could not authenticate again`,
      "add --force to delete that user too",
    );
  const [deleted, failures] = [[] as string[], new Map<string, Trouble>()];
  for (const name of names) {
    try {
      const user = await readUser(client, name);
      const acls = await tryReadAcls(client, `User:${name}`);
      await deleteUser(client, user);
      deleted.push(name);
      const remedy = `\`weir acl roles --user ${toShellWord(name)}\` shows them`;
      if (acls?.length) warn(`the ACLs of ${escapeControls(name)} stay, and a new user of that name gets them; ${remedy}`);
    } catch (error) {
      const trouble = keepTrouble(error);
      if (!ifExists || trouble.code !== "user-not-found") failures.set(name, trouble);
    }
  }
  return reportDeletions(session, "user", deleted, failures);
}

async function choosePassword({ client, warn }: BrokerSession, request: PasswordRequest): Promise<string> {
  const password = request.generate ? randomText(client.options.random) : await readNewPassword(request.passwordFile);
  if (password !== password.trim()) warn("the password begins or ends with a space, which is part of it");
  return password;
}

function renderStored(done: string, name: string, password: string | undefined): string {
  return `${done} ${escapeControls(name)}\n${password === undefined ? "" : `password: ${password}\n`}`;
}

/**
 * Chooses the SCRAM mechanisms and iterations for a new password. The user's existing mechanisms (`present`) are always included, because
 * one that is left out would still accept the old password.
 */
function chooseCredentials({ mechanism, iterations }: PasswordRequest, present: ScramUser["credentials"]): ScramUser["credentials"] {
  if (iterations !== undefined && (iterations < MIN_ITERATIONS || iterations > MAX_ITERATIONS))
    throw invalidValue("--iterations", String(iterations), `use ${MIN_ITERATIONS} to ${MAX_ITERATIONS}`);
  const before = new Map(present.map((each) => [each.mechanism, each.iterations]));
  const wanted = new Set([...before.keys(), ...mechanism.map(parseMechanism)]);
  return SCRAM_MECHANISMS.filter((each) => wanted.size === 0 || wanted.has(each)).map((each) => ({
    mechanism: each,
    iterations: iterations ?? before.get(each) ?? MIN_ITERATIONS,
  }));
}

function parseMechanism(text: string): ScramMechanism {
  const found = SCRAM_MECHANISMS.find((each) => each === text.toUpperCase());
  if (found === undefined) throw invalidValue("--mechanism", text, `use ${SCRAM_MECHANISMS.join(" or ")}; PLAIN works with either`);
  return found;
}

/** Parses a user name. It also accepts User:NAME, because `weir acl` shows users in that form. */
function parseName(given: string): string {
  const name = toUserName(given);
  if (name === "" || name === "*") throw invalidValue("<name>", given, "name one user");
  return name;
}

async function readUser(client: KafkaClient, name: string): Promise<ScramUser> {
  const [user] = await readUsers(client, name);
  if (user !== undefined) return user;
  const message = `there is no user ${JSON.stringify(name)}`;
  throw nonRetryable("user-not-found", message, "`weir user list` shows the users");
}
