/**
 * Creates the first SCRAM users of a cluster, from `weir start --add-scram 'SCRAM-SHA-512=[name=alice,password-file=/path]'`. Kafka's form,
 * with a salted password instead of the file, is accepted too. Each user is created once in a cluster's life, and is not changed here. So the
 * same command line can be used for every start. With `scram.password.files.follow`, `password-files.ts` applies changes of the file.
 */
import { readFileSync } from "node:fs";
import { assert } from "../base/assert.ts";
import type { Random } from "../base/random.ts";
import { mayBeLate, mistake, type Trouble } from "../base/trouble.ts";
import type { ImageUser } from "../config/security/image-variables.ts";
import { decodeSecret, describeFileError } from "../config/sources/config-files.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import type { CredentialStore } from "./credential-store.ts";
import {
  isPasswordOf,
  MAX_ITERATIONS,
  MIN_ITERATIONS,
  makeCredential,
  randomText,
  SCRAM_MECHANISMS,
  type ScramCredential,
  type ScramMechanism,
  saltPassword,
} from "./scram.ts";

export interface FirstUser {
  readonly user: string;
  readonly mechanism: ScramMechanism;
  readonly credential: ScramCredential;
  /** The plain password. It is undefined if `--add-scram` gave only the salted password. */
  readonly password?: string | undefined;
  /** The path from the option `password-file`, if it was given. */
  readonly file?: string | undefined;
}

export interface UserParts {
  readonly credentials: CredentialStore;
  readonly logger: Logger;
  readonly deadlineMs: number;
}

const FORM = "write SCRAM-SHA-512=[name=USER,password-file=FILE], or salt= and saltedpassword= in base64 instead of the file";
const KEYS: ReadonlySet<string> = new Set(["name", "password-file", "iterations", "salt", "saltedpassword"]);
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;

/** Parses one value of `--add-scram`. Rejects with Trouble "usage", whose message never quotes anything that may be a password. */
export async function readFirstUser(text: string, random: Random): Promise<FirstUser> {
  const match = /^([A-Za-z0-9-]+)=\[(.*)\]$/s.exec(text.trim());
  const mechanism = SCRAM_MECHANISMS.find((each) => each === match?.[1]?.toUpperCase());
  if (match === null || mechanism === undefined) throw refuse("the value is malformed", FORM);
  const options = readOptions(match[2] ?? "");
  if (options.has("password")) {
    throw refuse(
      "a password on the command line can be read by everybody on this machine",
      "write it to a file and use password-file=FILE",
    );
  }
  const unknown = [...options.keys()].find((key) => !KEYS.has(key));
  if (unknown !== undefined) throw refuse("it has an option that is unknown", FORM);
  const user = options.get("name") ?? "";
  const iterations = Number(options.get("iterations") ?? MIN_ITERATIONS);
  if (user === "") throw refuse("the name is missing", FORM);
  if (/password(-file)?=|salt=/.test(user)) throw refuse("a comma is missing after the name", FORM);
  if (!Number.isInteger(iterations) || iterations < MIN_ITERATIONS || iterations > MAX_ITERATIONS) {
    throw refuse("invalid iterations", `use ${MIN_ITERATIONS} to ${MAX_ITERATIONS}`);
  }
  const [file, salted, saltText] = ["password-file", "saltedpassword", "salt"].map((key) => options.get(key));
  if ((file === undefined) === (salted === undefined)) throw refuse("it needs either a file with the password or a salted password", FORM);
  if ([salted, saltText].some((value) => value !== undefined && !BASE64.test(value)) || (salted !== undefined && saltText === undefined)) {
    throw refuse("salt and saltedpassword go together, in base64", FORM);
  }
  const salt = saltText === undefined ? Buffer.from(randomText(random)) : Buffer.from(saltText, "base64");
  const password = file === undefined ? undefined : readPassword(file, user);
  const saltedPassword =
    password === undefined ? Buffer.from(salted ?? "", "base64") : await saltPassword(mechanism, password, salt, iterations);
  return { user, mechanism, password, file, credential: makeCredential(mechanism, { saltedPassword, salt, iterations }) };
}

/** Creates a user's SCRAM credential from its plain password, with a random salt. */
export async function makeFirstUser(
  { user, password, mechanism: name }: ImageUser,
  random: Random,
  iterations = MIN_ITERATIONS,
): Promise<FirstUser> {
  const mechanism = SCRAM_MECHANISMS.find((each) => each === name);
  assert(mechanism !== undefined, "a listener offers a mechanism of SCRAM that is not served");
  const salt = Buffer.from(randomText(random));
  const saltedPassword = await saltPassword(mechanism, password, salt, iterations);
  return { user, mechanism, password, credential: makeCredential(mechanism, { saltedPassword, salt, iterations }) };
}

/** Parses options such as `a=b,c="d,e"`. */
function readOptions(text: string): ReadonlyMap<string, string> {
  const options = new Map<string, string>();
  let end = 0;
  for (const { 0: whole, 1: key = "", 2: quoted, 3: bare = "", index } of text.matchAll(/\s*([a-z-]+)=(?:"([^"]*)"|([^,"]*))\s*(?:,|$)/g)) {
    if (index !== end || options.has(key)) throw refuse("the value is malformed", FORM);
    options.set(key, quoted ?? bare.trim());
    end = index + whole.length;
  }
  if (end !== text.length) throw refuse("the value is malformed", FORM);
  return options;
}

/**
 * Reads a user's password from its password-file. An error message shows the path only if the file exists, because people sometimes give
 * the password itself instead of a path.
 */
export function readPassword(file: string, user: string): string {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    const reason = `the password cannot be read from the password-file of ${user}: ${describeFileError(error)}`;
    throw mayBeLate(refuse(reason, "name a file that this user can read"));
  }
  const password = decodeSecret(bytes, (problem, remedy) => refuse(`${file} ${problem}`, remedy));
  if (password === "") throw refuse(`${file} is empty`, "write the password into it");
  return password;
}

function refuse(reason: string, remedy: string): Trouble {
  return mistake("usage", `invalid --add-scram: ${reason}`, remedy);
}

/**
 * Creates those first users that the cluster has never had as such. Rejects with a Trouble if the cluster's metadata cannot be changed.
 *
 * Releases up to 0.7.0 create every missing user at each start. So if a user is missing at a broker's first start after such a release, it
 * counts as deleted. From that broker's second start on, a new name is created, which lets an operator in after a lock-out. Those releases
 * do record the users whose files they follow, as with the Helm chart. So a new name among the `followed` is created at once.
 */
export async function createMissingUsers(
  firstUsers: readonly FirstUser[],
  parts: UserParts & { readonly nodeId: number; readonly followed?: readonly FirstUser[] },
): Promise<void> {
  const { credentials, logger, deadlineMs, nodeId, followed = [] } = parts;
  const isUpgrade = credentials.hasUnrecordedFirstUsers(nodeId);
  const byName = Map.groupBy(firstUsers, ({ user }) => user);
  for (const [user, ofUser] of byName) {
    const isNewName = ofUser.every((each) => followed.includes(each)) && credentials.hasFollowedOnlyOthers(user);
    if (!credentials.has(user) && ((isUpgrade && !isNewName) || credentials.wasFirstUser(user))) {
      const remedy = "remove it from --add-scram or KAFKA_CLIENT_USERS, or run `weir user create`; after a lock-out, start with a new name";
      logger.warn("user.stays-deleted", "the first user counts as deleted, and is not created again", { user, remedy });
      continue;
    }
    // If `change` returns "conflict", another broker has just created the user, so it counts as existing.
    const isNew = !credentials.has(user) && (await credentials.change(user, ofUser, deadlineMs)) === "done";
    const message = isNew
      ? "the SCRAM user of --add-scram was created"
      : "the SCRAM user of --add-scram already exists and was not changed";
    logger.info(isNew ? "user.created" : "user.exists", message, { user });
  }
  // The record comes last. Otherwise a crash in between would leave a new cluster without its administrator for good.
  await credentials.recordFirstUsers(nodeId, [...byName.keys()], deadlineMs);
}

/**
 * Warns if the user's stored password differs from the one that this broker was started with. An operator who has replaced a leaked
 * password in a file or a variable must learn that the old one still works.
 */
export async function warnIfOtherPassword({ user, mechanism, password }: FirstUser, { credentials, logger }: UserParts): Promise<void> {
  const stored = credentials.find(user, mechanism);
  if (password === undefined || stored === undefined || (await isPasswordOf(mechanism, password, stored))) return;
  const message =
    "the SCRAM user keeps its password in the cluster, which is not the one that this broker was given: " +
    "to replace it, run `weir user set-password`";
  logger.warn("user.password-differs", message, { user });
}
