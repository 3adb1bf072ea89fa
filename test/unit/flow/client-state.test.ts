import { describe, expect, test } from "bun:test";
import { MAX_OWNERS, UNKNOWN_OWNER } from "../../../src/flow/state/state-owners.ts";
import { makeClientState } from "../support/client-state.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

const LIMIT = 400_000;
const ITEM = 10;

function setUp(total = 10 * LIMIT) {
  const [clock, logger] = [new ManualClock(), new RecordingLogger()];
  const state = makeClientState(clock, { groups: LIMIT, total }, logger);
  const { groups } = state.budgets;
  const identify = (clientId: string, host = "10.0.0.1") => state.identify({ principal: "User:a", host }, clientId);
  /** Each attempt has a new connection. Returns how many were admitted. */
  const create = (count: number, name: (at: number) => string, host: (at: number) => string = () => "10.0.0.1"): number => {
    const before = groups.items;
    for (let at = 0; at < count; at++) {
      const owner = identify(name(at), host(at));
      if (groups.admit(owner, ITEM)) groups.add(owner, 1, ITEM);
    }
    return groups.items - before;
  };
  const getNamed = () => state.report().find(({ kind }) => kind === "groups")?.application;
  return { clock, logger, state, groups, identify, create, getNamed };
}

const toLetters = (at: number): string => [...String(at)].map((digit) => "ghijklmnop"[Number(digit)]).join("");

describe("client state", () => {
  test("stops the application that keeps growing, names it, and lets a neighbour grow", () => {
    const { create, getNamed, logger } = setUp();
    expect(create(50_000, (at) => `producer-${at}`)).toBe(40_500);
    expect(create(300, () => "neighbour")).toBe(300);
    expect(getNamed()).toEqual({ principal: "User:a", clientId: "producer-*", host: "10.0.0.1", items: 40_500, isRejected: true });
    expect(logger.events.filter(({ event }) => event === "client-state.rejected")).toHaveLength(1);
  });

  test("logs each application that waits, once a minute", async () => {
    const { create, clock, logger } = setUp();
    const listLogged = () => logger.events.filter(({ event }) => event === "client-state.rejected").map(({ fields }) => fields?.client);
    for (const name of ["careless", "second", "careless"]) create(50_000, () => name);
    expect(listLogged()).toEqual(["careless", "second"]);
    await clock.advance(60_000);
    create(2, () => "second");
    expect(listLogged()).toEqual(["careless", "second", "second"]);
  });

  test.each([
    ["random client ids", toLetters, () => "10.0.0.1"],
    ["a new host each time", () => "function", (at: number) => `10.1.${at >> 8}.${at & 255}`],
  ])("an application with %s does not escape", (_, name, host) => {
    const { create, getNamed } = setUp();
    expect(create(50_000, name, host)).toBe(40_500);
    expect(
      create(
        300,
        () => "neighbour",
        () => "10.0.0.2",
      ),
    ).toBe(300);
    expect(getNamed()?.isRejected).toBe(true);
  });

  test("a large application may replace its state while another is rejected", () => {
    const { create, groups, identify } = setUp();
    create(24_000, () => "large");
    create(20_000, () => "careless");
    groups.add(identify("large"), -400, -400 * ITEM);
    expect(create(700, () => "large")).toBe(700);
  });

  test("loaded state blames nobody, and leaves a smaller reserve after a takeover", () => {
    const { create, groups, getNamed } = setUp();
    groups.add(UNKNOWN_OWNER, 80_000, 2 * LIMIT);
    expect(create(20, () => "neighbour")).toBe(20);
    expect(getNamed()).toBeUndefined();
    expect(create(10_000, () => "careless")).toBe(120);
    expect(getNamed()?.clientId).toBe("careless");
    expect(create(20, () => "neighbour")).toBe(20);
  });

  test("many careless applications leave room for one more", () => {
    const { create, groups } = setUp();
    create(60_000, (at) => toLetters(at % 50));
    expect(groups.bytes).toBeLessThan((17 / 16) * LIMIT);
    expect(create(30, () => "neighbour")).toBe(30);
  });

  test("any number of addresses and kinds stay within one reserve, and admitted state then still grows", () => {
    const { state, identify } = setUp(LIMIT);
    const { offsets, members } = state.budgets;
    const sum = () => state.report().find(({ kind }) => kind === "total")!.bytes!;
    offsets.add(UNKNOWN_OWNER, 1, LIMIT);
    for (let host = 0; host < 100; host++) {
      const owner = identify("careless", `10.2.0.${host}`);
      for (const budget of Object.values(state.budgets)) while (budget.admit(owner, ITEM)) budget.add(owner, 1, ITEM);
    }
    expect(sum()).toBeWithin(1.06 * LIMIT, (17 / 16) * LIMIT);
    const owner = identify("careless", "10.2.0.1");
    for (const [growth, sixteenths] of [
      ["unusual", 18],
      ["usual", 19],
    ] as const) {
      while (members.admit(owner, ITEM, growth)) members.add(owner, 1, ITEM);
      expect(sum()).toBe((sixteenths / 16) * LIMIT);
    }
  });

  test("one address leaves room for others, whatever names it uses and however far its admitted state grows", () => {
    const { create, groups, identify } = setUp();
    groups.add(UNKNOWN_OWNER, 1, LIMIT);
    for (let name = 0; name < 120; name++) create(600, () => toLetters(name));
    const owner = identify(toLetters(0));
    while (groups.admit(owner, ITEM, "vital")) groups.add(owner, 1, ITEM);
    const other = identify("neighbour", "10.0.0.2");
    expect([undefined, "unusual" as const].map((growth) => groups.hasRoom(other, 50 * ITEM, growth))).toEqual([true, true]);
  });

  test("memory that an application has freed is not given out twice", () => {
    const { create, groups, identify } = setUp();
    const [large, careless] = [identify("large"), identify("careless", "10.0.0.2")];
    groups.add(large, 1, LIMIT);
    for (let round = 0; round < 5; round++) {
      while (groups.admit(careless, 100, "vital")) groups.add(careless, 1, 100);
      create(20_000, () => "large");
      expect(groups.bytes).toBeLessThan(1.5 * LIMIT);
      groups.add(large, 0, -LIMIT / 4);
    }
  });

  test("all kinds together have a limit, and deleted state ends the rejections", () => {
    const { create, state } = setUp(LIMIT);
    state.budgets.offsets.add(UNKNOWN_OWNER, 1, LIMIT);
    expect(create(5_000, () => "careless")).toBe(500);
    state.budgets.offsets.add(UNKNOWN_OWNER, -1, -LIMIT);
    expect(create(5_000, () => "careless")).toBe(5_000);
  });

  test("the table of applications is bounded, and reuses only entries without state", async () => {
    const { identify, groups, clock } = setUp();
    const kept = identify("kept");
    groups.add(kept, 1, ITEM);
    const fill = (prefix: string) => new Set(Array.from({ length: 5_000 }, (_, at) => identify(prefix + toLetters(at), `host-${at}`)));
    expect(Math.max(...fill("a"))).toBe(MAX_OWNERS - 1);
    await clock.advance(61_000);
    const later = fill("b");
    expect([later.size, later.has(kept), identify("kept")]).toEqual([MAX_OWNERS - 2, false, kept]);
  });
});
