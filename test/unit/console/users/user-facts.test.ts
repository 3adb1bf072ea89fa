import { expect, test } from "bun:test";
import type { HttpUser } from "../../../../src/console/users/http-user.ts";
import { UserFacts } from "../../../../src/console/users/user-facts.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const ALICE = { principal: "User:alice", remoteAddress: "10.0.0.1:4000" } as HttpUser;

const makeImage = (purges = 0) => ({ getConfigs: () => new Map([["purges", `${purges}`]]) });

function open() {
  const [clock, metadata] = [new ManualClock(), { image: makeImage() }];
  const facts = new UserFacts({ clock, metadata: metadata as never });
  let reads = 0;
  return { clock, metadata, facts, recall: (user = ALICE) => facts.recall(user, "topic a", async () => ++reads) };
}

test("a fact serves only the same principal, groups and host", async () => {
  const { recall } = open();
  const others = [{ remoteAddress: "10.0.0.1:4001" }, { remoteAddress: "10.0.0.2:4000" }, { principal: "User:bob" }, { groups: ["ops"] }];
  const facts = [await recall()];
  for (const other of others) facts.push(await recall({ ...ALICE, ...other }));
  expect(facts).toEqual([1, 1, 2, 3, 4]);
});

test("a fact ends with a change of the metadata, also during its read, and after a second", async () => {
  const { clock, metadata, facts, recall } = open();
  await facts.recall(ALICE, "topic a", async () => (metadata.image = makeImage()));
  expect([await recall(), await recall()]).toEqual([1, 1]);
  metadata.image = makeImage();
  expect(await recall()).toBe(2);
  await clock.advance(1_000);
  expect([await recall(), await recall()]).toEqual([3, 3]);
});

test("nothing is remembered while a purge of a schema may be under way", async () => {
  const { clock, metadata, recall } = open();
  metadata.image = makeImage(1);
  expect([await recall(), await recall()]).toEqual([1, 2]);
  await clock.advance(5_000);
  expect([await recall(), await recall()]).toEqual([3, 3]);
});
