/**
 * Returns a time slicer for work on lists that grow with the cluster. The console runs this client on a broker's event loop, so such work
 * is split across event-loop iterations.
 */
import type { Clock } from "../base/clock.ts";
import { TimeSlices } from "../base/time-slices.ts";

export const startListing = ({ clock }: { readonly clock: Clock }): TimeSlices => new TimeSlices(clock, "a listing over HTTP");
