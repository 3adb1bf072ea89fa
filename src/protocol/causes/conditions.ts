/** A problem or a warning of a broker. People read its text, and programs act on its cause. */

/**
 * The machine-readable causes of a broker's problems and warnings:
 *
 * | Cause            | Meaning                                                                                               |
 * |------------------|-------------------------------------------------------------------------------------------------------|
 * | `store`          | The object store fails, or is slow.                                                                   |
 * | `store-full`     | The object store has no space left.                                                                   |
 * | `side-stalled`   | Acknowledgements wait for the WAL's remote replica (side).                                            |
 * | `side-fallback`  | The remote replica is in the cluster's bucket for now, and will move back.                            |
 * | `side-stuck`     | A WAL with `auto:` cannot move its remote replica to the better place.                                |
 * | `side-too-large` | The remote replica is in the cluster's bucket, because no other broker has room for it.               |
 *
 * A later release may send other causes.
 */
export type ConditionCause = "store" | "store-full" | "side-stalled" | "side-fallback" | "side-stuck" | "side-too-large";

export interface Condition {
  readonly text: string;
  /** The machine-readable cause. It is undefined for a condition that no program needs to recognize. */
  readonly cause?: ConditionCause | undefined;
}

export interface Conditions {
  readonly problems: readonly Condition[];
  readonly warnings: readonly Condition[];
}

export const toCondition = (text: string): Condition => ({ text });

export const toText = ({ text }: Condition): string => text;
