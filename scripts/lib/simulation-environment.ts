/** For processes that run simulations. */

/** Freed memory stays with a worker, in huge pages. That saves a sixth of the CPU time. */
export const SIMULATION_ENVIRONMENT = { MIMALLOC_PURGE_DELAY: "-1", MIMALLOC_ALLOW_THP: "1", MIMALLOC_ALLOW_LARGE_OS_PAGES: "1" };

/** A short run ends before the runtime's last compiler has paid for itself. That compiler costs a quarter of the CPU time at first. */
export const BRIEF_SIMULATION_ENVIRONMENT = { ...SIMULATION_ENVIRONMENT, BUN_JSC_useFTLJIT: "0" };
