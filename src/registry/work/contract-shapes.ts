/**
 * Validates the metadata and rules of a new data contract in the schema registry. Clients read them into typed objects, so one wrong value
 * would make the schema unreadable for them. Fields that Weir does not know are kept for newer clients.
 */
import { z } from "zod";
import type { JsonObject } from "../../base/text/json.ts";
import { findMistypedKey } from "../../config/sources/nearest-key.ts";
import { quote, RegistryError } from "../registry-error.ts";
import { RULE_DEFAULTS } from "../state/stored-records.ts";
import type { Contract } from "./contracts.ts";

/** Makes a field optional. A JSON null is treated like an absent field. */
const optional = <Shape extends z.ZodType>(shape: Shape) => shape.nullish().transform((value) => value ?? undefined);

function open<Fields extends z.ZodRawShape>(fields: Fields) {
  const known = Object.keys(fields);
  return z.looseObject(fields).superRefine((value, context) => {
    for (const name of Object.keys(value).filter((each) => !known.includes(each))) {
      const meant = findMistypedKey(name, known);
      if (meant !== undefined) context.addIssue({ code: "custom", path: [name], message: `it is unknown, and ${meant} is probably meant` });
    }
  });
}

/**
 * Builds the validator for a case-insensitive enum field of a data contract's rule. If the field is absent, `fallback` is stored in its
 * place, because Python's client skips a rule that has no mode.
 */
function choice(values: readonly [string, ...string[]], fallback: string) {
  const toUpperCase = (value: unknown): unknown => (typeof value === "string" ? value.toUpperCase() : value);
  return z.preprocess((value) => toUpperCase(value || fallback), z.enum(values, `it must be one of ${values.join(", ")}`));
}

const Texts = optional(z.array(z.string()));
const Text = optional(z.string());
/**
 * A JSON object whose values are strings. Numbers and booleans are converted to strings before they are stored. Confluent's Java client
 * would read them as text anyway, but the Go client rejects a number.
 */
const Pairs = optional(z.record(z.string(), z.union([z.string(), z.number(), z.boolean()], "it must be a string").transform(String)));

function listOfRules(modes: readonly [string, ...string[]]) {
  const Rule = open({
    name: z.string("each rule needs a name").min(1, "each rule needs a name"),
    doc: Text,
    kind: choice(["TRANSFORM", "CONDITION"], RULE_DEFAULTS.kind),
    mode: choice(modes, RULE_DEFAULTS.mode),
    type: z.string("each rule needs a type").min(1, "each rule needs a type"),
    tags: Texts,
    params: Pairs,
    expr: Text,
    onSuccess: Text,
    onFailure: Text,
    disabled: optional(z.boolean()).transform((isDisabled) => isDisabled ?? false),
  }).refine(
    ({ mode, onSuccess, onFailure }) => mode === "WRITEREAD" || mode === "UPDOWN" || !`${onSuccess}${onFailure}`.includes(","),
    "two actions need the mode WRITEREAD or UPDOWN",
  );
  return optional(
    z.array(Rule).refine((rules) => new Set(rules.map(({ name }) => name)).size === rules.length, "two rules have the same name"),
  );
}

const Metadata = open({ tags: optional(z.record(z.string(), z.array(z.string()))), properties: Pairs, sensitive: Texts });
const RuleSet = open({
  migrationRules: listOfRules(["UPGRADE", "DOWNGRADE", "UPDOWN"]),
  domainRules: listOfRules(["WRITE", "READ", "WRITEREAD"]),
  encodingRules: listOfRules(["WRITE", "READ", "WRITEREAD"]),
  enableAt: Text,
});

/**
 * Prepares a data contract's metadata and rule set for storing: fills in the default fields of rules, and puts all fields in a fixed order.
 * Metadata or a rule set that fails validation is left unchanged. It may be inherited from a version that an earlier release or another
 * registry has stored.
 */
export function completeContract({ metadata, ruleSet }: Contract): Contract {
  const complete = (shape: z.ZodType, part: JsonObject | undefined): JsonObject | undefined =>
    part && JSON.parse(JSON.stringify(shape.safeParse(part).data ?? part));
  return { metadata: complete(Metadata, metadata), ruleSet: complete(RuleSet, ruleSet) };
}

/** Throws a RegistryError if the metadata or rule set `value` is invalid. `field` is its name in the request. */
export function checkContractPart(field: string, value: JsonObject): void {
  const isRules = /ruleSet$/i.test(field);
  const result = (isRules ? RuleSet : Metadata).safeParse(value);
  if (result.success) return;
  const [issue] = result.error.issues;
  const message = `Invalid ${quote([field, ...(issue?.path ?? [])].join("."))}: ${issue?.message.slice(0, 300)}.`;
  throw new RegistryError(isRules ? "INVALID_RULESET" : "INVALID_SCHEMA", message);
}
