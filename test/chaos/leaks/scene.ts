/** A scene is a few calls that can be repeated for ever, because they remove what they create. */
import type { Caller } from "./caller.ts";

export interface Scene {
  /** `name` is new each time, so that a map which forgets no name grows. `turn` counts the runs of the scene at the caller's broker. */
  run(caller: Caller, name: string, turn: number): Promise<unknown>;
  /** Two runs at one broker must not overlap. */
  readonly isSerial?: boolean;
}

/** By their titles. */
export type Scenes = Readonly<Record<string, Scene | Scene["run"]>>;

export const serial = (run: Scene["run"]): Scene => ({ run, isSerial: true });
