/** A copy of a cluster's bucket is started while the source of its link can be reached. */
import { expect, test } from "bun:test";
import { produceBatch } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { fill, readObjects } from "../../unit/backup/vault.ts";
import { read, startRegion, write } from "../restores/restored-region.ts";
import type { RegionsOptions } from "./two-regions.ts";

test("a link forwards nothing from a copy of the bucket, until it is resumed", () => {
  const east = startRegion();
  const west = startRegion({}, "west", 2, east);
  east.createTopic(1, "t", 1);
  write(east, "t", "real");
  west.linkFrom(east, { forwards: true });
  west.awaitState(east, "t", "following");
  west.drain(1);
  west.run(5_000);
  const { image } = west;
  const objects = west.withClient(() => readObjects(west.brokers.bucket));
  const prepare: RegionsOptions["prepare"] = ({ bucket }) => Object.assign(fill(bucket, objects), { image });
  const copy = startRegion({ prepare }, "copy", 3, east);

  copy.run(10_000);
  copy.ask(1, (connection) => produceBatch(connection, "t", 0, encodeBatch({ values: ["rehearsal"] })));
  expect(read(east, "t")).toEqual(["real"]);
  expect(copy.readStatus(east).problems.map(({ code }) => code)).toContain("link-paused");
  copy.command({ verb: "resume", name: "east" });
  copy.awaitState(east, "t", "following");
  write(copy, "t", "moved");
  expect(read(east, "t")).toEqual(["real", "moved"]);
});
