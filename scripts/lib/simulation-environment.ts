/** For processes that run simulations. */

/** Freed memory stays with a worker, in huge pages. That saves a sixth of the CPU time. */
export const SIMULATION_ENVIRONMENT = { MIMALLOC_PURGE_DELAY: "-1", MIMALLOC_ALLOW_THP: "1", MIMALLOC_ALLOW_LARGE_OS_PAGES: "1" };
