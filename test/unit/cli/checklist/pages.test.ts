/** The checklist and the path agree with the command, the metrics, the alert rules and the other pages. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { OLDEST_POINT_MS } from "../../../../src/cli/checklist/backup-checks.ts";
import { LEAST_OPEN_FILES } from "../../../../src/cli/checklist/broker-checks.ts";
import { judgeChecklist } from "../../../../src/cli/checklist/checklist-command.ts";
import { RENEWAL_DAYS } from "../../../../src/security/certificate-dates.ts";
import { readPage } from "../../../support/manual.ts";
import { repositoryRoot } from "../../../support/tools.ts";
import { makeBackup, makeCluster } from "./ready-cluster.ts";

const path = readPage("production.md");

const findSection = (page: string, heading: string): string => page.split(`# ${heading}\n`)[1]!.split(/^##+ /m)[0]!;
const listFirstCells = (section: string): string[] => [...section.matchAll(/^\| \[?`([^`]+)`/gm)].map(([, name]) => name!);

test("the checklist has the rows of the command, in their order and with their limits", () => {
  const section = findSection(path, "The cluster");
  expect(listFirstCells(section)).toEqual(judgeChecklist(makeCluster(), makeBackup()).map(({ check }) => check));
  expect(section).toContain(`at least ${LEAST_OPEN_FILES.toLocaleString("en-US")} files`);
  expect(section).toContain(`within ${RENEWAL_DAYS} days`);
  expect(section).toContain(`the last ${OLDEST_POINT_MS / 3_600_000} hours`);
});

test("the path names ten metrics that exist and are stable", () => {
  const names = listFirstCells(findSection(path, "Ten metrics"));
  const stableRows = readPage("metrics.md").replace(/^.*\*\*Unstable.*$/gm, "");
  expect(new Set(names).size).toBe(10);
  expect(listFirstCells(stableRows)).toEqual(expect.arrayContaining(names));
});

test("each of the first alerts exists, and links to the section that its rule names", () => {
  const text = readFileSync(join(repositoryRoot, "packaging/prometheus/weir-alerts.yaml"), "utf8");
  const { groups } = Bun.YAML.parse(text) as { groups: { rules: { alert: string; annotations: { runbook: string } }[] }[] };
  const rules = groups.flatMap((group) => group.rules).map(({ alert, annotations }) => `${alert} ${annotations.runbook}`);
  const named = [...findSection(path, "The first alerts").matchAll(/^- \[`(\w+)`\]\((\S+)\)/gm)];
  expect(named).not.toBeEmpty();
  expect(rules).toEqual(expect.arrayContaining(named.map(([, alert, link]) => `${alert} docs/${link}`)));
  expect(text).toContain(`up{job="${/job_name: (\w+)/.exec(path)?.[1]}"}`);
});

const MAIN_PAGES = [
  "../README.md",
  "README.md",
  "clouds.md",
  "durability.md",
  "failures.md",
  "how-weir-works.md",
  "kubernetes.md",
  "production.md",
  "scaling.md",
  "try-on-your-cloud.md",
  "wal.md",
];

test.each(MAIN_PAGES)("%s shows three kinds of WAL, and leaves parcels and zone buckets to the page on cost", (name) => {
  const withoutLinks = readPage(name).replaceAll(/\[[^\]]*\]\((?:docs\/)?cost\.md[^)]*\)/g, "");
  // The README's tables have measured set-ups and other systems.
  const page = name === "../README.md" ? withoutLinks.replaceAll(/^\|.*$/gm, "") : withoutLinks;
  const forms = [...page.matchAll(/\bwal=([^\s`']+)/g)].map(([, form]) => form!);
  expect(forms.filter((form) => !/^(?:(?:file|block):.*|s3:|mirror:.*,auto:)$/.test(form))).toEqual([]);
  expect(page.match(/[`,](?:peer|express|bucket|memory):|kind: (?:peer|express|mirror-\w+)/g)).toBeNull();
  expect(page.match(/parcel|zone.?bucket|directory bucket|S3 ?Express/gi)).toBeNull();
});
