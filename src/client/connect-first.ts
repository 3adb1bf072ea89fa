/** Connects to the first of several addresses that responds. A lost machine sends no TCP reset, so the attempts overlap. */
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import type { Place } from "./client-connection.ts";
import { connectionTrouble, hasTimedOut, RequestTimeout } from "./client-troubles.ts";

/** For so long an address is the only new one that is tried. */
const HEAD_START_MS = 500;

/** Tries `places` in their order, and resolves with the first success. Other connections that come about are the caller's to close. */
export async function connectFirst<Connection>(
  places: readonly Place[],
  connect: (place: Place) => Promise<Connection>,
  clock: Clock,
): Promise<Connection> {
  const outcome = Promise.withResolvers<{ readonly connection: Connection }>();
  const failures: Promise<string>[] = [];
  let timeout: RequestTimeout | undefined;
  for (const place of places) {
    const failure = Promise.withResolvers<string>();
    failures.push(failure.promise);
    connect(place).then(
      (connection) => outcome.resolve({ connection }),
      (error: unknown) => {
        if (hasTimedOut(error)) timeout = new RequestTimeout();
        // Any other failure would be the same at the next address.
        if (error instanceof Trouble && error.code === "broker-unreachable") failure.resolve(error.message);
        else outcome.reject(error);
      },
    );
    const first = await withDeadline(clock, HEAD_START_MS, Promise.race([outcome.promise, failure.promise]));
    if (typeof first === "object") return first.connection;
  }
  const last = await Promise.race([outcome.promise, Promise.all(failures)]);
  if ("connection" in last) return last.connection;
  throw connectionTrouble("no bootstrap server responds", last.join("; "), timeout);
}
