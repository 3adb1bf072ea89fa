/**
 * Returns a helper that splits a long loop across event-loop iterations. It is used for lists that grow with the cluster, such as all
 * topics. The console runs this client on a broker's event loop, which such a loop must not block.
 */
import type { Clock } from "../base/clock.ts";
import { TimeSlices } from "../base/time-slices.ts";

export const startListing = ({ clock }: { readonly clock: Clock }): TimeSlices => new TimeSlices(clock, "a listing over HTTP");
