/** Connects to the first of several addresses that responds. A lost machine sends no TCP reset, so the attempts overlap. */
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import type { Place } from "./client-connection.ts";
import { connectionTrouble } from "./client-troubles.ts";

/** How long a connection attempt runs before the next address is tried too. */
const HEAD_START_MS = 500;

/**
 * Calls `connect` for `places` in their order, and resolves with the first connection that opens. The attempts overlap, so others may open
 * later. The caller must close those.
 */
export async function connectFirst<Connection>(
  places: readonly Place[],
  connect: (place: Place) => Promise<Connection>,
  clock: Clock,
): Promise<Connection> {
  const outcome = Promise.withResolvers<{ readonly connection: Connection }>();
  const failures: Promise<Trouble>[] = [];
  for (const place of places) {
    const failure = Promise.withResolvers<Trouble>();
    failures.push(failure.promise);
    connect(place).then(
      (connection) => outcome.resolve({ connection }),
      (error: unknown) => {
        // Only after "broker-unreachable" is the next address tried. Any other error, such as a wrong password, would be the same at every
        // address, so it is thrown at once.
        if (error instanceof Trouble && error.code === "broker-unreachable") failure.resolve(error);
        else outcome.reject(error);
      },
    );
    const first = await withDeadline(clock, HEAD_START_MS, Promise.race([outcome.promise, failure.promise]));
    if (first !== undefined && "connection" in first) return first.connection;
  }
  const last = await Promise.race([outcome.promise, Promise.all(failures)]);
  if ("connection" in last) return last.connection;
  throw connectionTrouble("no bootstrap server responds", last.map(({ message }) => message).join("; "), new AggregateError(last));
}
