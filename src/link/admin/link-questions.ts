/** Validates a request of `weir link`, which any client can send. */

import { escapeControls, mistake, type Trouble } from "../../base/trouble.ts";
import { parseBootstrap } from "../../client/settings/client-settings.ts";
import { TOPIC_PATTERN } from "../../config/topics/topic-names.ts";
import { TENANT_NAME } from "../../metadata/maps/tenants.ts";
import type { LinkQuestion } from "../../protocol/links/link-call.ts";
import { MAX_STRING_BYTES } from "../../protocol/reader.ts";

type Check = (value: unknown, field: string) => void;

/** The valid names of a link. They are restricted because the name becomes part of a file name. */
const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
const REGULAR_EXPRESSION = /[\\^$|()[\]{}+]|^\.\*/;
const MAX_PATTERNS = 1_000;
/** The maximum total length of a link's patterns, because they are stored in one value of the metadata log. */
const MAX_PATTERN_CHARACTERS = 12_000;
const MAX_ADDRESS_LENGTH = 2_000;

const invalid = (message: string, remedy?: string): Trouble => mistake("link-request-invalid", message, remedy);
const show = (value: unknown): string => escapeControls(JSON.stringify(value) ?? "nothing").slice(0, 80);

const checkName: Check = (value) => {
  if (typeof value === "string" && NAME.test(value)) return;
  throw invalid(
    `${show(value)} is not a valid link name`,
    "use up to 64 letters, digits, dots, hyphens and underscores, and begin with a letter or digit",
  );
};

const checkGroup: Check = (value) => {
  if (typeof value !== "string" || Buffer.byteLength(value) > MAX_STRING_BYTES) throw invalid(`${show(value)} is not a valid group id`);
};

const checkFlag: Check = (value, field) => {
  if (typeof value !== "boolean") throw invalid(`${field} must be true or false, not ${show(value)}`);
};

const checkOptionalFlag: Check = (value, field) => value === undefined || checkFlag(value, field);

const checkPatterns: Check = (value, field) => {
  if (!Array.isArray(value)) throw invalid(`${field} must be a list of patterns, not ${show(value)}`);
  const remedy = "use a topic's name, in which * stands for any characters and ? for one";
  for (const pattern of value) {
    if (typeof pattern === "string" && REGULAR_EXPRESSION.test(pattern))
      throw invalid(`the pattern ${show(pattern)} is a regular expression`, remedy);
    if (typeof pattern !== "string" || !TOPIC_PATTERN.test(pattern))
      throw invalid(`the pattern ${show(pattern)} can match no topic`, remedy);
  }
  if (value.length > MAX_PATTERNS || value.join("").length > MAX_PATTERN_CHARACTERS) {
    throw invalid(
      `${field} has more than ${MAX_PATTERNS} patterns or ${MAX_PATTERN_CHARACTERS} characters`,
      "choose several topics with one *",
    );
  }
};

const checkChoice: Check = (value, field) => {
  checkPatterns(value, field);
  if ((value as unknown[]).length === 0) throw invalid("no topic is chosen", "give --topic PATTERN or --all");
};

const checkAddress: Check = (value) => {
  if (typeof value !== "string" || value.length > MAX_ADDRESS_LENGTH) throw invalid("--from must be a list of HOST:PORT");
  if (value !== "") parseBootstrap(value, "--from");
};

const checkAcls: Check = (value) => {
  if (value !== "once" && value !== "follow" && value !== "none") throw invalid(`acls must be once, follow or none, not ${show(value)}`);
};

const checkTenant: Check = (value) => {
  if (typeof value !== "string" || !TENANT_NAME.test(value))
    throw invalid(`${show(value)} is not a valid tenant name`, "see `weir tenant list`");
};

const DEFINITION = {
  from: checkAddress,
  topics: checkPatterns,
  excludes: checkPatterns,
  forwards: checkFlag,
  acls: checkAcls,
  tenant: checkTenant,
};
const CHANGE = { name: checkName, wish: (value: unknown) => checkFields(value, "wish", DEFINITION, false), isDryRun: checkFlag };

const VERBS: Readonly<Record<LinkQuestion["verb"], Readonly<Record<string, Check>>>> = {
  create: CHANGE,
  update: CHANGE,
  status: { name: (value, field) => value === null || checkName(value, field) },
  promote: { name: checkName, topics: checkChoice, isDryRun: checkFlag, isForced: checkFlag },
  failover: { name: checkName, topics: checkChoice, acceptsLoss: checkFlag },
  resync: { name: checkName, topics: checkChoice, acceptsLoss: checkOptionalFlag },
  return: { name: checkName, group: checkGroup },
  resume: { name: checkName },
  delete: { name: checkName, deletesTopics: checkFlag, acceptsLoss: checkOptionalFlag },
};

function checkFields(value: unknown, what: string, checks: Readonly<Record<string, Check>>, areRequired: boolean): void {
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw invalid(`${what} must be a JSON object`);
  const unknown = Object.keys(value).find((field) => !Object.hasOwn(checks, field));
  if (unknown !== undefined) throw invalid(`${what} has the unknown field ${show(unknown)}`, "upgrade the brokers if the command is newer");
  for (const [field, check] of Object.entries(checks)) {
    const given = (value as Record<string, unknown>)[field];
    if (areRequired || given !== undefined) check(given, field);
  }
}

/**
 * Validates the JSON request of a `weir link` command, and returns it with its type. Throws an operational error (`Trouble`) that says what
 * is wrong.
 */
export function checkQuestion(question: unknown): LinkQuestion {
  const verb = (question as { readonly verb?: unknown } | null)?.verb;
  if (typeof verb !== "string" || !Object.hasOwn(VERBS, verb)) throw invalid(`${show(verb)} is not a subcommand of weir link`);
  checkFields(question, "the request", { verb: () => {}, ...VERBS[verb as LinkQuestion["verb"]] }, true);
  return question as LinkQuestion;
}
