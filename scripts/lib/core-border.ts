/**
 * The border of Weir's core, which is Kafka's log, groups, transactions, security, storage and the cluster. A file of the core imports no
 * optional part, and takes no service of one from `ApiServices`, unless `../border-exceptions.ts` lists it.
 */
import { join } from "node:path/posix";
import { blankComments, type Finding, type SourceFile } from "./source-files.ts";

/** The paths below src/ of each optional part. A path that ends with a slash is a folder, and any other one is the start of a file's name. */
const OPTIONAL_PARTS: Readonly<Record<string, readonly string[]>> = {
  links: ["link/", "broker/links/", "controller/links/", "metadata/links/", "protocol/links/", "api/own/link-", "api/produce/linked-"],
  tables: ["table/", "broker/tables/", "config/tables/", "protocol/tables/", "metadata/maps/table-", "api/own/table-"],
  registry: [
    "registry/",
    "schema/",
    "api/own/registry-",
    "api/own/write-",
    "api/produce/schema-",
    "protocol/registry-",
    "broker/wire-registry",
  ],
  relays: ["zones/relay.", "zones/relay-", "zones/lanes/", "zones/parcels/", "zones/routes/", "zones/way-", "broker/wire-relay"],
  tenants: ["api/tenants/", "security/tenants/", "protocol/tenants/", "metadata/maps/tenant", "api/own/tenant-", "server/tenant-"],
  backups: ["backup/", "api/own/restore-"],
  findings: [
    "api/findings/",
    "config/findings/",
    "group/lag/",
    "protocol/lag/",
    "api/stats/",
    "api/exporter/",
    "api/own/client-findings-",
    "api/own/lag-",
    "api/own/stats-",
    "broker/wire-lag",
    "broker/wire-stats",
  ],
  console: ["console/", "broker/wire-console"],
};

/** Commands and their clients are neither core nor optional, and may import both. */
const COMMANDS = ["main.ts", "cli/", "client/", "bench/", "audit/"];

const isBelow = (path: string, starts: readonly string[]): boolean => starts.some((start) => path.startsWith(`src/${start}`));
const findPart = (path: string): string | undefined => Object.keys(OPTIONAL_PARTS).find((part) => isBelow(path, OPTIONAL_PARTS[part]!));

/** The optional parts that each file of the core uses, by its path below src/. */
export type Crossings = Readonly<Record<string, readonly string[]>>;

/** `imports` has the imported paths of each file. */
export function listCrossings(imports: ReadonlyMap<string, readonly string[]>): Crossings {
  const core = [...imports].filter(([path]) => findPart(path) === undefined && !isBelow(path, COMMANDS));
  const entries = core.map(
    ([path, targets]) => [path.slice("src/".length), [...new Set(targets.flatMap((each) => findPart(each) ?? []))].sort()] as const,
  );
  return Object.fromEntries(entries.filter(([, parts]) => parts.length > 0));
}

const SERVICES_FILE = "src/api/services.ts";

/** Returns the files that declare the type of each member of `ApiServices`, also through another interface of its file. */
function listServiceSources(text: string): ReadonlyMap<string, readonly string[]> {
  const sources = new Map<string, readonly string[]>();
  const findSources = (type: string): string[] => (type.match(/\w+/g) ?? []).flatMap((name) => sources.get(name) ?? []);
  for (const [, names = "", path = ""] of text.matchAll(/import type \{([^}]*)\} from "([^"]+)"/g))
    for (const name of names.match(/\w+/g) ?? []) sources.set(name, [join(SERVICES_FILE, "..", path)]);
  const bodies = new Map([...text.matchAll(/interface (\w+) \{(.*?)^\}/gms)].map(([, name = "", body = ""]) => [name, body]));
  for (const [name, body] of bodies) sources.set(name, findSources(body));
  const members = [...(bodies.get("ApiServices") ?? "").matchAll(/readonly (\w+):([^;]*);/g)];
  if (members.length === 0) throw new Error(`${SERVICES_FILE} does not declare ApiServices`);
  return new Map(members.map(([, name = "", type = ""]) => [name, findSources(type)]));
}

/** `Pick<ApiServices, "links">` and `ApiServices["links"]` give a file the whole service without an import of its part. */
export function listServiceCrossings(files: readonly SourceFile[]): Crossings {
  const sources = listServiceSources(blankComments(files.find(({ path }) => path === SERVICES_FILE)?.text ?? ""));
  const listTaken = (text: string): string[] =>
    [...blankComments(text).matchAll(/\bApiServices(?:,|\[)([\s|"\w]*)/g)].flatMap(
      ([, names = ""]) => names.match(/(?<=")\w+(?=")/g) ?? [],
    );
  const takers = files.filter(({ text }) => text.includes("ApiServices"));
  return listCrossings(new Map(takers.map(({ path, text }) => [path, listTaken(text).flatMap((name) => sources.get(name) ?? [])])));
}

const WORDS = {
  import: { must: "import", does: "imports" },
  service: { must: "take a service of", does: "takes a service of" },
};

/** An exception that is no longer needed is a finding too, so the list only shrinks. */
export function checkBorder(crossings: Crossings, exceptions: Crossings, kind: keyof typeof WORDS = "import"): Finding[] {
  const { must, does } = WORDS[kind];
  const listOnlyIn = (one: Crossings, other: Crossings, describe: (part: string) => string): Finding[] =>
    Object.entries(one).flatMap(([path, parts]) =>
      parts.filter((part) => other[path]?.includes(part) !== true).map((part) => ({ path: `src/${path}`, message: describe(part) })),
    );
  return [
    ...listOnlyIn(crossings, exceptions, (part) => `the core must not ${must} the optional part "${part}"; use a wrapper or a port`),
    ...listOnlyIn(exceptions, crossings, (part) => `it no longer ${does} "${part}", so remove that from scripts/border-exceptions.ts`),
  ];
}
