/** Validates the responses of a schema registry. It may be any product or version, so newer fields are optional. */
import { z } from "zod";
import { type JsonObject, tryParseJson } from "../../base/text/json.ts";
import { escapeControls, nonRetryable, Trouble } from "../../base/trouble.ts";
import { type RegistryAnswer, RegistryErrorCodes } from "../../protocol/registry-request.ts";

export interface Reference {
  readonly name: string;
  readonly subject: string;
  /** The referenced version, or -1 for the latest. */
  readonly version: number;
}

/** A schema as a registry returns it. The fields have the same names as in Confluent's REST API. */
export interface Schema {
  /** The schema's type, such as "AVRO". It is any string, because another product's registry may have types that Weir does not know. */
  readonly schemaType: string;
  readonly schema: string;
  readonly references: readonly Reference[];
  readonly metadata?: JsonObject | undefined;
  readonly ruleSet?: JsonObject | undefined;
  readonly guid?: string | undefined;
}

export interface SubjectVersion extends Schema {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
}

const orAbsent = <Shape extends z.ZodType>(shape: Shape) => shape.nullish().transform((value) => value ?? undefined);

export const AnyObject = z.looseObject({});
const SCHEMA_FIELDS = {
  schemaType: z
    .string()
    .nullish()
    .transform((type) => type ?? "AVRO"),
  schema: z.string(),
  references: z
    .array(z.object({ name: z.string(), subject: z.string(), version: z.int() }))
    .nullish()
    .transform((references) => references ?? []),
  metadata: orAbsent(AnyObject),
  ruleSet: orAbsent(AnyObject),
  guid: orAbsent(z.string().toLowerCase()),
};
export const SchemaShape = z.object(SCHEMA_FIELDS);
export const VersionShape = z.object({ subject: z.string(), version: z.int(), id: z.int(), ...SCHEMA_FIELDS });

/** One reason why a schema is incompatible. Only Weir's registry returns these structured fields, and others return only messages. */
const ProblemShape = z.object({
  version: z.int(),
  direction: z.string(),
  rule: z.string(),
  path: z.string(),
  reason: z.string(),
  remedy: z.string(),
});
export type Problem = z.output<typeof ProblemShape>;
const Problems = z.array(ProblemShape).catch([]);

export const VerdictShape = z.object({ is_compatible: z.boolean(), messages: z.array(z.string()).catch([]), problems: Problems });
const RefusalShape = z.object({ error_code: z.int(), message: z.string(), problems: Problems });

const MAX_MESSAGE_LENGTH = 4_000;

const LOGIN_REMEDY = "check basic.auth.user.info or bearer.auth.token in the client's properties";
const ADDRESS_REMEDY = "check the registry's URL. Weir serves its registry below /registry";
const REMEDIES: Readonly<Record<number, string>> = {
  401: LOGIN_REMEDY,
  [RegistryErrorCodes.SUBJECT_NOT_FOUND]: "`weir schema list` shows the subjects",
  [RegistryErrorCodes.VERSION_NOT_FOUND]: "`weir schema versions SUBJECT` shows its versions",
};

/** A response with a status other than 2xx. Its code is the name of Confluent's error code, such as "subject-not-found". */
export class RegistryRefusal extends Trouble {
  readonly status: number;
  /** The `error_code` of the response, or the HTTP status if it has none. */
  readonly errorCode: number;
  /** Why a schema is incompatible. */
  readonly problems: readonly Problem[];

  /** `registry` is the registry's name in messages. */
  constructor(registry: string, { status, body }: RegistryAnswer) {
    const said = RefusalShape.safeParse(tryParse(body)).data;
    const errorCode = said?.error_code ?? status;
    // Older registries report an incompatible schema with the error code 409, which is only the HTTP status.
    const current = errorCode === 409 ? RegistryErrorCodes.INCOMPATIBLE_SCHEMA : errorCode;
    const name = Object.entries(RegistryErrorCodes).find(([, code]) => code === current)?.[0] ?? `REGISTRY_${errorCode}`;
    const text = escapeControls(said?.message.slice(0, MAX_MESSAGE_LENGTH).replace(/\.?\s*$/, "") ?? "");
    const isAboutSchemas = said !== undefined && (errorCode > 1_000 || status === 409) && status !== 401;
    const isMisplaced = status === 404 || (status >= 300 && status < 400);
    const remedy = REMEDIES[status === 401 ? status : errorCode] ?? (!isAboutSchemas && isMisplaced ? ADDRESS_REMEDY : undefined);
    super({
      code: name.toLowerCase().replaceAll("_", "-"),
      message: isAboutSchemas ? text : `${registry} responds with status ${status}${text === "" ? "" : `: ${text}`}`,
      retryable: status === 429 || status >= 500,
      ...(remedy === undefined ? {} : { remedy }),
    });
    this.status = status;
    this.errorCode = errorCode;
    this.problems = said?.problems ?? [];
  }
}

const tryParse = (body: Uint8Array): unknown => tryParseJson(new TextDecoder().decode(body));

/**
 * Parses the JSON body of a schema registry's response, and validates it against the zod schema `shape`. Throws a RegistryRefusal for a
 * status other than 2xx, and the error "registry-bad-answer" for an invalid body.
 */
export function readAnswer<Shape extends z.ZodType>(registry: string, answer: RegistryAnswer, shape: Shape): z.output<Shape> {
  if (!(answer.status >= 200 && answer.status < 300)) throw new RegistryRefusal(registry, answer);
  const value = tryParse(answer.body);
  const result = shape.safeParse(value);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  const reason = value === undefined ? "is not JSON" : `has another shape at "${escapeControls(issue?.path.join(".") ?? "")}"`;
  const message = `the response of ${registry} ${reason}`;
  throw nonRetryable("registry-bad-answer", message, ADDRESS_REMEDY);
}

/** Returns the result of `asked`, or undefined if the registry has responded with one of these HTTP statuses. */
export async function unlessRefused<Result>(asked: Promise<Result>, ...statuses: readonly number[]): Promise<Result | undefined> {
  try {
    return await asked;
  } catch (error) {
    if (error instanceof RegistryRefusal && statuses.includes(error.status)) return undefined;
    throw error;
  }
}
