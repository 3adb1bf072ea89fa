import { expect, test } from "bun:test";
import type { Place } from "../../../src/client/client-connection.ts";
import { connectionTrouble, kafkaTrouble } from "../../../src/client/client-troubles.ts";
import { connectFirst } from "../../../src/client/connect-first.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { ManualClock } from "../support/manual-clock.ts";

/** Each host does what its name says. */
async function connect(...hosts: readonly string[]) {
  const clock = new ManualClock();
  const tried: string[] = [];
  const open = async ({ host }: Place): Promise<string> => {
    tried.push(host);
    if (host === "silent") await clock.sleep(10_000);
    if (host === "slow") await clock.sleep(2_000);
    if (host === "denies") throw kafkaTrouble(ErrorCodes.SASL_AUTHENTICATION_FAILED, host);
    if (host === "silent" || host === "refuses") throw connectionTrouble(host, "no connection");
    return host;
  };
  const places = hosts.map((host) => ({ host, port: 9092 }));
  const ended = connectFirst(places, open, clock).catch((error: Error) => error.message);
  const outcome = ended.then((result) => ({ result, atMs: clock.monotonicMs(), tried }));
  for (let step = 0; step < 200; step++) await clock.settle().then(() => clock.advance(100));
  return outcome;
}

test("only the first address is tried if it answers", async () => {
  expect(await connect("answers", "slow")).toEqual({ result: "answers", atMs: expect.any(Number), tried: ["answers"] });
});

test("a lost bootstrap host delays a command by half a second, and not by the timeout of its connection", async () => {
  const { result, atMs } = await connect("silent", "refuses", "answers");
  expect([result, atMs - new ManualClock().monotonicMs()]).toEqual(["answers", 500]);
});

test("a slow address is still used when the later ones fail", async () => {
  expect((await connect("slow", "refuses", "silent")).result).toBe("slow");
});

test("the failure names all addresses in their order", async () => {
  expect((await connect("silent", "refuses")).result).toBe("no bootstrap server responds: silent: no connection; refuses: no connection");
});

test("a refused login is not tried at the next address", async () => {
  expect(await connect("denies", "answers")).toMatchObject({ result: expect.stringContaining("denies"), tried: ["denies"] });
});
