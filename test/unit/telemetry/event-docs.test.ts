import { expect, test } from "bun:test";
import { EVENT_DOCS_PATH, renderEventDocs } from "../../../scripts/generate-event-docs.ts";

test("docs/events.md is up to date (bun scripts/generate-event-docs.ts)", async () => {
  expect(await Bun.file(EVENT_DOCS_PATH).text()).toBe(renderEventDocs());
});
