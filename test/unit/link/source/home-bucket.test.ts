import { expect, test } from "bun:test";
import { ControllerLinkEditor } from "../../../../src/controller/links/controller-link-editor.ts";
import { HomeBucket } from "../../../../src/link/source/home-bucket.ts";
import { LINKS } from "../../../../src/metadata/links/link-maps.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { DEADLINE_MS, drive, startBroker } from "../../controller/cluster-harness.ts";
import { SourceRig } from "./fake-source.ts";

test("a link without a stored bucket pauses in a younger one, and otherwise stores it", async () => {
  const { clock } = new SourceRig();
  const metadata = await drive(clock, startBroker({ store: new MemoryStore(clock), clock }));
  const editor = new ControllerLinkEditor(metadata);
  const settings = { name: "old", from: "kafka", sourceClusterId: "c", topics: [], excludes: [], forwards: true, acls: "none" } as const;
  const link = { ...settings, createdAtMs: 100_000, hasCopiedRights: true, hasSwitched: false };
  await drive(clock, editor.editLinks({ op: "create", link, producerIdFloor: 2 ** 44 }, DEADLINE_MS));
  const pollIn = (name: string, foundedSeconds: number): Promise<string> => {
    const home = new HomeBucket({ metadata, editor, readBucket: async () => ({ names: [name], foundedSeconds }) });
    const polled = home.poll(LINKS.get(metadata.image, "old")!).then(() => "runs");
    return drive(
      clock,
      polled.catch(({ code }) => code),
    );
  };
  expect(await pollIn("s3://copy", 101)).toBe("link-paused");
  expect(await pollIn("s3://home", 100)).toBe("runs");
  expect(await pollIn("s3://copy-with-old-times", 100)).toBe("link-paused");
});
