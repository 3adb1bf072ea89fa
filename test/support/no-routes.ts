/** A stand-in for the routes of a machine. */
import type { Routes } from "../../src/machine/routes.ts";

/** For a world without a network of its own. */
export const NO_ROUTES: Routes = {
  tryFindProxy: () => undefined,
  resolve: async (host) => [host],
  tryFindSource: async () => undefined,
  tryFindMainAddress: () => undefined,
};
