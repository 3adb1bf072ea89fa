/** What a broker without the keys for OAUTHBEARER makes of the other brokers' replies. `nightly/security/` has real brokers. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { MissingKeys, type MissingKeysOptions } from "../../../../src/cluster/fitness/missing-keys.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { onBug } from "../../support/on-bug.ts";

const BOTH = ["SCRAM-SHA-512", "OAUTHBEARER"];
/** The listeners for which broker 2 lacks keys, or the code of its failure. */
type Reply = readonly string[] | "peer-unreachable" | "peer-unsupported";

/** Broker 1 lacks the keys of the listener TOKENS. */
async function start(reply: Reply, { mechanisms = BOTH } = {}) {
  const clock = new ManualClock();
  const marks = new Map<string, string>();
  const state = { reply, isIssuerUp: false };
  const issuer = {
    listener: "TOKENS",
    isMissing: true,
    hasFailed: true,
    async load() {
      issuer.isMissing = !state.isIssuerUp;
    },
  };
  const image = {
    formatLevel: 19,
    brokers: () => [1, 2].map((nodeId) => ({ nodeId, brokerEpoch: nodeId, isFenced: false, listeners: [{}], lastSequence: 1 })),
    getMember: () => ({ formatLevel: 19 }),
    getConfigs: (_: number, resource: string) => (resource === "1" ? marks : new Map()),
  };
  const mark = async (_: unknown, name: string) => void marks.set(name, "1");
  const unmark = async (_: unknown, name: string) => void marks.delete(name);
  const request = async () => {
    if (typeof state.reply === "string") throw new Trouble({ code: state.reply, message: "no reply", retryable: true });
    return state.reply;
  };
  const cluster = { metadata: { image, brokerEpoch: 1, mark, unmark }, peers: { request, handle() {} } };
  const keys = new MissingKeys({
    ...(cluster as unknown as Pick<MissingKeysOptions, "metadata" | "peers">),
    ...{ nodeId: 1, issuerKeys: [issuer], listeners: [{ name: "TOKENS", mechanisms }], clock, onBug },
  });
  const after = async (ms: number) => {
    await clock.advance(ms);
    return {
      isReady: keys.describe()?.isReady ?? true,
      attracts: keys.doubt === undefined,
      sheds: keys.shouldShed,
      marks: [...marks.keys()],
    };
  };
  keys.start();
  await clock.settle();
  return { state, issuer, after };
}

const SERVING = { isReady: true, attracts: true, sheds: false, marks: [] };
const WAITING = { isReady: false, attracts: false, sheds: false, marks: [] };
const CORDONED = { isReady: false, attracts: false, sheds: true, marks: ["keyless"] };

test("a broker without keys is cordoned and not ready while another has them, until it has read them", async () => {
  const { issuer, after } = await start([]);
  expect(await after(0)).toEqual(CORDONED);
  issuer.isMissing = false;
  expect(await after(1_000)).toEqual(SERVING);
});

test("if no broker has keys, each keeps its partitions, and is ready only if it has other mechanisms", async () => {
  expect(await (await start(["TOKENS"])).after(0)).toEqual(SERVING);
  expect(await (await start(["TOKENS"], { mechanisms: ["OAUTHBEARER"] })).after(0)).toEqual({ ...SERVING, isReady: false });
});

test("a broker gives nothing to one that lacks the keys of another listener", async () => {
  expect(await (await start(["PARTNERS"])).after(0)).toEqual(SERVING);
});

test("when an outage ends for all, a broker reads its keys before it would give its partitions away", async () => {
  const { state, after } = await start(["TOKENS"]);
  Object.assign(state, { reply: [], isIssuerUp: true });
  expect(await after(1_000)).toEqual(SERVING);
});

test("a broker that has not reached the others yet is not ready, but does not wait for a dead one for ever", async () => {
  const { after } = await start("peer-unreachable");
  expect(await after(9_000)).toEqual(WAITING);
  expect(await after(1_000)).toEqual(SERVING);
});

test("a starting broker does not count as one with keys", async () => {
  expect(await (await start("peer-unsupported")).after(0)).toEqual(WAITING);
});
