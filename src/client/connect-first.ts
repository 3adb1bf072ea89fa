/** Connects to the first of several addresses that responds. A lost machine sends no TCP reset, so the attempts overlap. */
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import type { Place } from "./client-connection.ts";
import { connectionTrouble } from "./client-troubles.ts";

/** How long a connection attempt runs before the next address is tried too. */
const HEAD_START_MS = 500;

/** Tries `places` in their order, and resolves with the first success. The caller must close any other connection that opens. */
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
        // Only an unreachable broker leads to the next address. Any other failure would be the same there.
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
