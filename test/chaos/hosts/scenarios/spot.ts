/** Two of three brokers get a spot notice at once. The controller is one of them. */
import { giveSpotNotice, startSpotHosts } from "../notices.ts";
import { makeEven, makeSkewed, sum } from "../shaped-load.ts";
import { CAPACITY, Spread, secondsBetween, shaped, watchUntil } from "../spread.ts";
import { type Figures, type Scenario, type Stage, sleepUntil } from "../stage.ts";

const NOTICE_SECONDS = 120;
/** Above this use of the others, a noticed broker waits for a new one. */
const FULL_USE = 0.9;
const REPLACED_AFTER_MS = 15_000;
const CHECK_INTERVAL_MS = 200;

/** Gives the notices, and waits until both brokers have left. Their hosts stay, as they do until the deadline. */
async function interrupt(stage: Stage, spread: Spread, meanwhile?: (began: number) => Promise<unknown>): Promise<Figures> {
  const picked = [await stage.pick(true), await stage.pick(false)];
  const use = sum(await spread.readMetric("weir_broker_work_bytes_per_second")) / CAPACITY;
  const began = await stage.inject(() => Promise.all(picked.map(({ host }) => giveSpotNotice(host, NOTICE_SECONDS))));
  const areEmpty = async (): Promise<boolean> =>
    Object.values(await spread.readOwners()).every(({ host }) => spread.serving.some(({ address }) => address === host));
  const [emptied] = await Promise.all([watchUntil("both brokers are empty", areEmpty, CHECK_INTERVAL_MS), meanwhile?.(began)]);
  // Metadata stops naming a broker earlier, when it is empty.
  const haveLeft = async (): Promise<boolean> => {
    const log = spread.serving.map((host) => host.log()).join("");
    return picked.every(({ nodeId }) => log.includes(`broker.ended broker ${nodeId} has left the cluster`));
  };
  const left = secondsBetween(began, await watchUntil("both brokers have left the cluster", haveLeft, CHECK_INTERVAL_MS));
  if (left > NOTICE_SECONDS) stage.findings.push(`the brokers left ${left.toFixed(0)} s after a notice of ${NOTICE_SECONDS} s`);
  const { pauseMs } = await stage.waitAccepting();
  return {
    "measured use of the third broker alone, %": 100 * use,
    "both are empty after, s": secondsBetween(began, emptied),
    "both have left after, s": left,
    "longest pause of a partition, ms": pauseMs,
  };
}

async function leaveAtOnce(stage: Stage): Promise<Figures> {
  const spread = await Spread.start(stage, makeEven(0.75 * CAPACITY));
  // The averages need long for the rest, and the whole load is below FULL_USE too.
  await spread.waitMeasured(0.6);
  const figures = await interrupt(stage, spread);
  await startSpotHosts(stage.hosts, 2);
  const joined = performance.now();
  return { ...figures, "two replacements are filled after, s": secondsBetween(joined, await spread.waitBalanced()) };
}

/** Two brokers can carry this load, and one cannot. */
async function leaveWhenFull(stage: Stage): Promise<Figures> {
  const spread = await Spread.start(stage, makeSkewed(1.5 * FULL_USE * CAPACITY));
  await spread.waitMeasured();
  const replace = (began: number) => sleepUntil(began + REPLACED_AFTER_MS).then(() => startSpotHosts(stage.hosts, 1));
  const replaced = await interrupt(stage, spread, replace);
  await startSpotHosts(stage.hosts, 1);
  await spread.waitBalanced();
  return {
    ...entitle(`with a replacement after ${REPLACED_AFTER_MS / 1000} s`, replaced),
    ...entitle("without a replacement", await interrupt(stage, spread)),
  };
}

function entitle(title: string, figures: Figures): Figures {
  return Object.fromEntries(Object.entries(figures).map(([label, value]) => [`${title}: ${label}`, value]));
}

const onSpotHosts = { ...shaped, start: async (hosts) => void (await startSpotHosts(hosts, 3)) } satisfies Partial<Scenario>;

export const spot: Readonly<Record<string, Scenario>> = {
  spot: {
    ...onSpotHosts,
    about: "two of three brokers get a spot notice and leave, and their replacements are filled",
    round: leaveAtOnce,
  },
  "spot-full": {
    ...onSpotHosts,
    about: "two of three brokers get a spot notice, and the third cannot carry the load",
    round: leaveWhenFull,
  },
};
