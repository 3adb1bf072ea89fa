/** The operations of an OpenAPI document, and for each a request that fits its schemas. */

export interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly example?: unknown;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly maxLength?: number;
  readonly maxItems?: number;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly allOf?: readonly Schema[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
}

export interface Operation {
  readonly method: string;
  readonly path: string;
  readonly operationId: string;
  readonly summary?: string;
  readonly tags?: readonly string[];
  readonly parameters?: readonly { readonly name: string; readonly in: string; readonly required?: boolean; readonly schema: Schema }[];
  readonly requestBody?: { readonly content: Readonly<Record<string, { readonly schema?: Schema }>> };
  readonly responses: Readonly<Record<string, unknown>>;
}

export interface ApiDocument {
  readonly openapi: string;
  readonly paths: Readonly<Record<string, Readonly<Record<string, Omit<Operation, "method" | "path">>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

export function listOperations({ paths }: ApiDocument): readonly Operation[] {
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ ...operation, method: method.toUpperCase(), path })),
  );
}

/** `known`: values of parameters and fields, by their names. All others are there only if they are required. */
export function makeRequest(document: ApiDocument, operation: Operation, known: Readonly<Record<string, unknown>>) {
  const sample = (schema: Schema, name = ""): unknown => {
    if (name in known) return known[name];
    const given = schema.example ?? schema.const ?? schema.enum?.[0];
    if (given !== undefined) return given;
    const forms = schema.allOf ?? schema.anyOf ?? schema.oneOf;
    const form = forms?.findLast(({ required }) => required?.every((field) => field in known)) ?? forms?.[0];
    const inner = document.components.schemas[schema.$ref?.split("/").at(-1) ?? ""] ?? form;
    if (inner !== undefined) return sample(inner);
    const [type] = [schema.type].flat();
    if (type === "array") return [sample(schema.items ?? {})];
    if (type === "integer" || type === "number") return schema.minimum ?? 1;
    if (type !== "object") return type === "boolean" ? false : "1";
    const fields = Object.entries(schema.properties ?? {}).filter(([field]) => field in known || schema.required?.includes(field));
    return Object.fromEntries(fields.map(([field, each]) => [field, sample(each, field)]));
  };
  const query = new URLSearchParams();
  let path = operation.path;
  for (const { name, in: place, required, schema } of operation.parameters ?? []) {
    if (place === "path") path = path.replace(`{${name}}`, encodeURIComponent(String(sample(schema, name))));
    else if (place === "query" && (required || name in known)) query.set(name, String(sample(schema, name)));
  }
  const content = operation.requestBody?.content;
  const body = content === undefined ? undefined : sample(content["application/json"]?.schema ?? {});
  return { path: query.size === 0 ? path : `${path}?${query}`, body };
}
