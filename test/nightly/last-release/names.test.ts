// Watches: docs/metrics.md docs/events.md docs/configuration.md src/cluster/releases.ts
/** Dashboards, alerts and configuration files depend on names that no black-box test uses. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { RELEASES } from "../../../src/cluster/releases.ts";
import { readReleaseFile } from "../../support/release-source.ts";
import { repositoryRoot } from "../../support/tools.ts";
import { listNames, REFERENCE_PAGES } from "./reference-pages.ts";

test.each(REFERENCE_PAGES)("%s still has each name of the last release", async (page) => {
  const released = listNames(await readReleaseFile(RELEASES.at(-1)!, page));
  const current = listNames(await Bun.file(join(repositoryRoot, page)).text());
  expect(released.length).toBeGreaterThan(50);
  expect({ removed: released.filter((name) => !current.includes(name)) }).toEqual({ removed: [] });
});
