/** When the chain is asked again, and what is signed with while it has no better answer. */
import { expect, test } from "bun:test";
import { RenewedCredentials } from "../../../../src/objectstore/http/renewed-credentials.ts";
import type { Credentials } from "../../../../src/objectstore/s3/s3-credentials.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const toSource = (ask: () => Promise<Credentials>) => ({ id: "toy", describe: () => "the toy service", ask });

function newWorld() {
  const clock = new ManualClock();
  const world = {
    clock,
    asked: 0,
    next: key("a") as Credentials | Error,
    credentials: undefined as unknown as RenewedCredentials<Credentials>,
  };
  world.credentials = new RenewedCredentials(
    toSource(async () => {
      world.asked++;
      if (world.next instanceof Error) throw world.next;
      return world.next;
    }),
    clock,
  );
  return world;
}

const key = (accessKeyId: string, expiration?: Date): Credentials => ({
  accessKeyId,
  secretAccessKey: "s",
  ...(expiration === undefined ? {} : { expiration }),
});

test("what has no end is asked for once, until the server refuses it; then what the chain says now is used", async () => {
  const world = newWorld();
  const { credentials, clock } = world;
  for (let times = 0; times < 3; times++) expect((await credentials.provide()).accessKeyId).toBe("a");
  await clock.advance(3_600_000);
  expect((await credentials.provide()).accessKeyId).toBe("a");
  expect(world.asked).toBe(1);
  world.next = key("b");
  credentials.noteRefused(credentials.generation);
  expect((await credentials.provide()).accessKeyId).toBe("b");
  expect(world.asked).toBe(2);
});

test("requests at once ask once; while nothing better is there, the chain is asked every two seconds at most", async () => {
  const world = newWorld();
  const { credentials, clock } = world;
  await Promise.all([credentials.provide(), credentials.provide(), credentials.provide()]);
  expect(world.asked).toBe(1);
  for (let refusals = 0; refusals < 100; refusals++) {
    credentials.noteRefused(credentials.generation);
    await credentials.provide();
    await clock.advance(100);
  }
  expect(world.asked).toBe(5);
});

test("a refusal of those before the present ones asks nobody", async () => {
  const world = newWorld();
  const { credentials, clock } = world;
  await credentials.provide();
  const { generation } = credentials;
  world.next = key("b");
  await clock.advance(5_000);
  credentials.noteRefused(generation);
  await credentials.provide();
  await clock.advance(5_000);
  credentials.noteRefused(generation);
  await credentials.provide();
  expect(world.asked).toBe(2);
});

test("after half of their time others are asked for; when that fails, the old ones are used until the server rejects them", async () => {
  const world = newWorld();
  const { credentials, clock } = world;
  world.next = key("a", new Date(clock.wallMs() + 600_000));
  await credentials.provide();
  await clock.advance(299_000);
  await credentials.provide();
  expect(world.asked).toBe(1);
  world.next = new Error("the endpoint is away");
  await clock.advance(2_000);
  expect((await credentials.provide()).accessKeyId).toBe("a");
  expect(world.asked).toBe(2);
  await clock.advance(299_500);
  expect((await credentials.provide()).accessKeyId).toBe("a");
  credentials.noteRefused(credentials.generation);
  await expect(credentials.provide()).rejects.toThrow("the endpoint is away");
  world.next = key("b", new Date(clock.wallMs() + 600_000));
  await clock.advance(2_000);
  expect((await credentials.provide()).accessKeyId).toBe("b");
});

/** The chain answers its first question at once, and later ones when the test says so. */
async function holdFor(lifetimeMs: number, skewMs = 0) {
  const clock = new ManualClock();
  const questions: PromiseWithResolvers<Credentials>[] = [];
  const ask = (): Promise<Credentials> => questions[questions.push(Promise.withResolvers()) - 1]!.promise;
  const credentials = new RenewedCredentials(toSource(ask), clock, { getSkewMs: () => skewMs });
  const first = credentials.provide();
  questions[0]!.resolve(key("a", new Date(clock.wallMs() + skewMs + lifetimeMs)));
  await first;
  const provideWithin = async (waitMs: number): Promise<string> => {
    let found = "still waiting";
    void credentials.provide().then(({ accessKeyId }) => {
      found = accessKeyId;
    });
    await clock.advance(waitMs);
    await clock.settle();
    return found;
  };
  return { clock, questions, credentials, provideWithin };
}

test("a renewal that hangs holds up no request while the held credentials are valid, and the chain is asked again", async () => {
  const { clock, questions, provideWithin } = await holdFor(600_000);
  await clock.advance(301_000);
  expect(await provideWithin(1)).toBe("a");
  await clock.advance(9_000);
  expect({ provided: await provideWithin(1), questions: questions.length }).toEqual({ provided: "a", questions: 2 });
  await clock.advance(1_000);
  expect({ provided: await provideWithin(1), questions: questions.length }).toEqual({ provided: "a", questions: 3 });
  questions[2]!.resolve(key("c"));
  questions[1]!.resolve(key("b"));
  await clock.advance(1);
  expect(await provideWithin(1)).toBe("c");
});

test("requests without valid credentials get the first answer, also of a later question", async () => {
  const { clock, questions, credentials, provideWithin } = await holdFor(600_000);
  await clock.advance(600_000);
  credentials.noteRefused(credentials.generation);
  const waiting = credentials.provide();
  await clock.advance(10_000);
  expect(await provideWithin(1)).toBe("still waiting");
  questions[2]!.resolve(key("b"));
  expect((await waiting).accessKeyId).toBe("b");
});

test("refused credentials are tried again when their renewal hangs", async () => {
  const { clock, credentials, provideWithin } = await holdFor(3_600_000);
  await clock.advance(5_000);
  credentials.noteRefused(credentials.generation);
  expect([await provideWithin(1_000), await provideWithin(1_000), await provideWithin(1)]).toEqual(["still waiting", "a", "a"]);
});

test("credentials expire by the server's clock", async () => {
  const { clock, questions, provideWithin } = await holdFor(3_600_000, -8 * 86_400_000);
  await clock.advance(60_000);
  expect([await provideWithin(1), questions.length]).toEqual(["a", 1]);
});

test("a policy that denies all credentials causes few requests to the source", async () => {
  const world = newWorld();
  await world.credentials.provide();
  for (let denials = 0; denials < 600; denials++) {
    world.next = key(`key${denials}`);
    await world.credentials.replace(world.credentials.generation);
    await world.clock.advance(100);
  }
  // The first request is followed by renewals after 0, 2, 6, 14, 30 and 46 s.
  expect(world.asked).toBe(7);
});

test.each([
  ["fails", () => new Error("down"), 34],
  ["returns the same credentials of one minute", (nowMs: number) => key("a", new Date(nowMs + 60_000)), 12],
  ["returns expired credentials", (nowMs: number) => key("a", new Date(nowMs - 1)), 31],
])("a source that %s is not asked for each request", async (_, answer, most) => {
  const world = newWorld();
  world.next = answer(world.clock.wallMs());
  for (let requests = 0; requests < 600; requests++) {
    await world.credentials.provide().catch(() => {});
    await world.clock.advance(100);
  }
  expect(world.asked).toBeLessThanOrEqual(most);
});

test("the wait for a silent source ends with an error that names it", async () => {
  const clock = new ManualClock();
  const credentials = new RenewedCredentials(
    toSource(() => new Promise(() => {})),
    clock,
  );
  const failure = credentials.provide().catch((error: unknown) => error);
  for (let left = 8; left > 0; left--) await clock.advance(2_000);
  expect(await failure).toMatchObject({ code: "store-credentials-timeout", message: "no response from the toy service" });
});
