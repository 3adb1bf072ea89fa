/** The hand-written tables that users look things up in have everything that the code has. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { FINDING_CODES } from "../../../src/config/findings/finding-codes.ts";
import { FIRST_FORMAT, FORMAT_LEVELS, type FormatFeature } from "../../../src/metadata/cluster-format.ts";
import { repositoryRoot } from "../../support/tools.ts";

const read = (path: string): string => readFileSync(join(repositoryRoot, path), "utf8");

/** The words by which docs/format-levels.md names each feature. */
const FEATURE_WORDS: Record<FormatFeature, string> = {
  members: "Several brokers",
  acls: "ACLs",
  merging: "merging",
  uncleaned: "Undoing log compaction",
  sides: "remote side",
  balance: "Balancing",
  zones: "settings for zones",
  queues: "Share groups",
  registry: "schema registry",
  pages: "metadata pages",
  zoneParcels: "Parcels in zone buckets",
  links: "Cluster links",
  tables: "Iceberg tables",
  clouds: "other than plain S3",
  tenants: "Tenants",
  groupAcls: "ACLs for groups",
  keptTables: "keeps its table",
  tableSchemas: "name a subject",
  schemaCheck: "validation",
  sharedTopics: "shared between tenants",
  tenantLogins: "OAuth clients",
  topicRestores: "Restoring one topic",
  tenantLinks: "links into a tenant",
  cheapStreams: "Compressed streams",
  topicParcels: "weir.zone.parcels",
  tieredTopics: "remote.storage.enable=true",
};

test("the page of format levels names each feature in the row of its level", () => {
  const found = read("docs/format-levels.md").matchAll(/^\| (\d+) \| (.+) \|$/gm);
  const rows = new Map([...found].map(([, level, text]) => [Number(level), text]));
  expect([...rows.keys()]).toEqual([...new Set([FIRST_FORMAT, ...Object.values(FORMAT_LEVELS)])]);
  for (const feature of Object.keys(FORMAT_LEVELS) as FormatFeature[]) {
    expect(rows.get(FORMAT_LEVELS[feature])).toContain(FEATURE_WORDS[feature]);
  }
});

test("the pages on findings name every code", () => {
  const text = ["group/lag", "group/history", "api/applications"].map((module) => read(`src/${module}/README.md`)).join("");
  expect(FINDING_CODES.filter((code) => !text.includes(`\`${code}\``))).toEqual([]);
});

test("the table of why partitions wait has every cause", () => {
  const causes = [...read("src/protocol/waits/wal-wait.ts").matchAll(/readonly cause: "([\w-]+)"/g)].map(([, cause]) => cause);
  const [, section = ""] = read("src/cluster/takeover/README.md").split("\n| `cause` |");
  expect(causes).toContain("silent");
  expect([...section.matchAll(/^\| `([\w-]+)` \|/gm)].map(([, cause]) => cause)).toEqual(causes);
});
