/**
 * The reading side of an older schema registry, as Confluent's public API reference describes it. It has no GUIDs, contexts, pages or list
 * of schemas. It does not mark deleted versions, and it answers for any subject with the mode that the subject inherits.
 */
import type { RegistryAnswer, RegistryRequest } from "../../src/protocol/registry-request.ts";

export interface OlderVersion {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
  readonly schema: string;
  readonly schemaType?: string;
  readonly references?: readonly { readonly name: string; readonly subject: string; readonly version: number }[];
  isDeleted?: boolean;
}

const answer = (value: unknown, status = 200): RegistryAnswer => ({ status, body: Buffer.from(JSON.stringify(value)) });
const notFound = (code: number, message: string): RegistryAnswer => answer({ error_code: code, message }, 404);

export class OlderRegistry {
  readonly versions: OlderVersion[];
  /** By subject. "" is the whole registry. */
  readonly levels = new Map([["", "BACKWARD"]]);
  readonly modes = new Map([["", "READWRITE"]]);

  constructor(versions: readonly OlderVersion[]) {
    this.versions = versions.map((each) => ({ ...each }));
  }

  readonly ask = async ({ method, target }: Omit<RegistryRequest, "body">): Promise<RegistryAnswer> => {
    if (method !== "GET") throw new Error(`the source of an import was sent ${method} ${target}`);
    const { pathname, searchParams } = new URL(target, "http://registry");
    const [root, subject = "", below, number] = pathname.slice(1).split("/").map(decodeURIComponent);
    const shown = this.versions.filter(({ isDeleted }) => !isDeleted || searchParams.get("deleted") === "true");
    if (root === "mode") return answer({ mode: this.modes.get(subject) ?? this.modes.get("") });
    if (root === "config") {
      return this.levels.has(subject) ? answer({ compatibilityLevel: this.levels.get(subject) }) : notFound(40401, "Subject not found.");
    }
    if (pathname === "/subjects") return answer([...new Set(shown.map((each) => each.subject))]);
    if (root !== "subjects" || below !== "versions") return notFound(404, "HTTP 404 Not Found");
    const ofSubject = shown.filter((each) => each.subject === subject);
    if (ofSubject.length === 0) return notFound(40401, "Subject not found.");
    if (number === undefined) return answer(ofSubject.map(({ version }) => version));
    const found = ofSubject.findLast(({ version }) => number === "latest" || version === Number(number));
    return found === undefined ? notFound(40402, "Version not found.") : answer({ ...found, isDeleted: undefined });
  };
}

const ref = (name: string, subject: string, version: number) => [{ name, subject, version }];
const MONEY = '{ "type": "record", "name": "Money", "fields": [{ "name": "cents", "type": "long", "default": 9223372036854775807 }] }';
const order = (more = ""): string => `{"type":"record","name":"Order","fields":[{"name":"price","type":"Money"}${more}]}`;

/** Ids and versions have gaps, a schema is listed before its reference, two subjects share an id, and one text does not parse. */
export const OLDER_VERSIONS: readonly OlderVersion[] = [
  { subject: "orders-value", version: 2, id: 41, schema: order(), references: ref("Money", "z/money", 1), isDeleted: true },
  { subject: "orders-value", version: 5, id: 100_007, schema: order(',{"name":"n","type":"int"}'), references: ref("Money", "z/money", 1) },
  { subject: "z/money", version: 1, id: 7, schema: MONEY },
  { subject: "prices-value", version: 1, id: 7, schema: MONEY },
  { subject: "gone-value", version: 1, id: 12, schemaType: "JSON", schema: '{"type":"object"}', isDeleted: true },
  { subject: "pings-value", version: 1, id: 13, schemaType: "PROTOBUF", schema: 'syntax = "proto3";\nmessage Ping { int32 n = 1; }\n' },
  { subject: "broken-value", version: 1, id: 14, schema: '{"type":"record"' },
];

/**
 * Karapace 6.2.0, as far as it differs. `GET /schemas` reads `deleted` the other way round, and each subject that exists reports the mode of
 * the whole registry. It also serves schemas by their ids.
 */
export class KarapaceLike extends OlderRegistry {
  readonly askAsKarapace = async (request: Omit<RegistryRequest, "body">): Promise<RegistryAnswer> => {
    const { pathname, searchParams } = new URL(request.target, "http://registry");
    const [root, name = "", id, below] = pathname.slice(1).split("/").map(decodeURIComponent);
    const show = (each: OlderVersion) => ({ ...each, isDeleted: undefined });
    if (pathname === "/schemas")
      return answer(this.versions.filter(({ isDeleted }) => !isDeleted || !searchParams.has("deleted")).map(show));
    if (root === "schemas" && name === "ids") {
      const uses = this.versions.filter((each) => each.id === Number(id));
      return below === "versions" ? answer(uses.map(show)) : uses[0] ? answer(show(uses[0])) : notFound(40403, "Schema not found");
    }
    const isUnknown = root === "mode" && name !== "" && !this.versions.some(({ subject }) => subject === name);
    return isUnknown ? notFound(40401, "Subject not found.") : this.ask(request);
  };
}
