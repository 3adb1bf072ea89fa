/**
 * One run of `../leaks.ts`. In a turn, each scene runs once at each broker. A round is some turns, and then a census of the heaps.
 *
 * A holder leaks if it gains objects in every round. Others gain some once or twice, while a pool fills or a timer runs. So as long as
 * a holder is suspected, further rounds follow.
 */
import type { Census } from "../../support/heap/census.ts";
import { findGrowth, isBounded } from "../../support/heap/heap-probe.ts";
import { ABANDONED_SCENES } from "./abandoned-scenes.ts";
import { Caller } from "./caller.ts";
import { ENTRIES, KAFKA_APIS, OWN_CALLS } from "./entries.ts";
import { furnish, insist } from "./furnish.ts";
import { HTTP_SCENES } from "./http-scenes.ts";
import { KAFKA_SCENES } from "./kafka-scenes.ts";
import type { Scene } from "./scene.ts";
import { Stage } from "./stage.ts";

export interface LeakOptions {
  /** The turns of each round. The first `leastRounds` always run. */
  readonly rounds: readonly number[];
  readonly leastRounds: number;
  /** Chooses the scenes. Default: all. */
  readonly isChosen?: (title: string, index: number) => boolean;
  say(text: string): void;
}

/** The runs of scenes at once, and of one scene at one broker. Many of them wait for the next poll of the metadata log. */
const AT_ONCE = { all: 64, each: 4 };
const SHOWN_LEAKS = 20;

const SCRIPTED = Object.entries({ ...HTTP_SCENES, ...KAFKA_SCENES, ...ABANDONED_SCENES });

function makeGenericScene(entry: string): Scene {
  const call = (caller: Caller) =>
    KAFKA_APIS.has(entry) ? caller.kafka(entry) : OWN_CALLS.has(entry) ? caller.own(entry) : caller.http(entry);
  const remedy = `Add a scene in which it succeeds to test/chaos/leaks/${entry.includes(" ") ? "http" : "kafka"}-scenes.ts`;
  return { run: (caller) => call(caller).catch((error) => Promise.reject(new Error(`its generic request fails. ${remedy}. ${error}`))) };
}

/** Each scene has connections of its own, which last. So a leak on a connection is seen, and no scene waits behind another. */
interface Cast {
  readonly title: string;
  readonly scene: Scene;
  readonly callers: readonly Caller[];
}

class Player {
  /** The calls of each entry that have succeeded. */
  readonly counts = new Map<string, number>();
  readonly failures = new Map<string, string>();
  #turns = 0;
  #names = 0;
  #running = 0;
  readonly #waiting: (() => void)[] = [];

  async play(casts: readonly Cast[], turns: number): Promise<void> {
    const first = this.#turns;
    this.#turns += turns;
    const playAt = async (cast: Cast, caller: Caller): Promise<void> => {
      let next = first;
      const lane = async (): Promise<void> => {
        while (next < first + turns && !this.failures.has(cast.title)) await this.#runOnce(cast, caller, next++);
      };
      await Promise.all(Array.from({ length: cast.scene.isSerial ? 1 : AT_ONCE.each }, lane));
    };
    await Promise.all(casts.flatMap((cast) => cast.callers.map((caller) => playAt(cast, caller))));
  }

  async #runOnce({ title, scene }: Cast, caller: Caller, turn: number): Promise<void> {
    if (++this.#running > AT_ONCE.all) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      await scene.run(caller, `n${this.#names++}n`, turn);
    } catch (error) {
      this.failures.set(title, `"${title}" fails at broker ${caller.broker.nodeId}: ${error}`);
    }
    this.#running--;
    this.#waiting.shift()?.();
  }
}

const countObjects = (census: Census): number =>
  Object.entries(census).reduce((sum, [label, count]) => sum + (isBounded(label) ? 0 : count), 0);

/** Resolves with the findings. */
export async function findLeaks({ rounds, leastRounds, isChosen = () => true, say }: LeakOptions): Promise<readonly string[]> {
  await using parts = new AsyncDisposableStack();
  const stage = parts.use(new Stage());
  await stage.start();
  const player = new Player();
  const models = stage.brokers.map((broker) => parts.use(new Caller(stage, broker, player.counts)));
  await furnish(models);
  const cast = (title: string, scene: Scene): Cast => ({ title, scene, callers: models.map((model) => parts.use(model.clone())) });

  // The first turn shows which entries the scenes call. All others get a generic request.
  player.counts.clear();
  const scripted = SCRIPTED.map(([title, scene]) => cast(title, "run" in scene ? scene : { run: scene }));
  // Coordinators load their partitions at the first request.
  const patient = ({ scene, ...rest }: Cast): Cast => {
    let tries = 0;
    return { ...rest, scene: { run: (caller, name, turn) => insist(() => scene.run(caller, `${name}${tries++}`, turn)) } };
  };
  await player.play(scripted.map(patient), 1);
  if (player.failures.size > 0) return [...player.failures.values()];
  const generic = ENTRIES.filter((entry) => !player.counts.has(entry)).map((entry) => cast(entry, makeGenericScene(entry)));
  await player.play(generic, 1);
  const all = [...scripted, ...generic];
  const casts = all.filter(({ title }, index) => isChosen(title, index));
  if (casts.length === 0) return ["no scene is chosen"];

  let census = await stage.takeCensus();
  say(`${casts.length} of ${all.length} scenes for ${ENTRIES.length} requests and routes begin with ${countObjects(census)} objects`);
  player.counts.clear();
  let suspects: ReadonlyMap<string, number> | undefined;
  let playedTurns = 0;
  for (const [round, turns] of rounds.entries()) {
    await player.play(casts, turns);
    if (player.failures.size > 0) return [...player.failures.values()];
    playedTurns += turns;
    const before = census;
    census = await stage.takeCensus();
    // A leak at one of the brokers gives one object for each turn.
    const grown = findGrowth(before, census, Math.ceil(turns / 2));
    suspects = new Map(grown.entries().filter(([label]) => suspects?.has(label) !== false));
    const called = ENTRIES.flatMap((entry) => player.counts.get(entry) ?? []);
    const leastCalls = Math.min(...called);
    say(`${called.length} were called at least ${leastCalls} times: ${countObjects(census)} objects, ${suspects.size} suspects`);
    if (round > 0) for (const [label, gain] of suspects.entries().take(SHOWN_LEAKS)) say(`  ${label} has gained ${gain}`);
    if (suspects.size === 0 && round + 1 >= leastRounds) break;
  }
  const calls = playedTurns * models.length;
  const rare = casts.length < all.length ? [] : ENTRIES.filter((entry) => (player.counts.get(entry) ?? 0) < calls);
  const leaks = Array.from(suspects!, ([label, gain]) => `${label} grows in every round, by ${gain} in the last ${rounds.at(-1)} turns`);
  return [...rare.map((entry) => `${entry} has succeeded fewer than ${calls} times`), ...leaks.slice(0, SHOWN_LEAKS)];
}
