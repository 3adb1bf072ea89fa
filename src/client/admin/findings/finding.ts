/**
 * Defines a finding. A finding is a problem that brokers have diagnosed in a client application that itself gets no error. An example is a
 * consumer group whose offsets do not advance.
 */
import type { Attention, NamedApplication } from "../attention.ts";

export type { NamedApplication };

/**
 * A diagnosed problem, with the applications that it concerns. `message` says what was seen, and `remedy` what that usually means and what
 * to do. Both can contain names that clients have chosen, so they must be escaped for display.
 */
export interface Finding extends Attention {
  readonly applications: readonly NamedApplication[];
}
