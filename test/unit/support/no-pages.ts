/** The part of `CommittedRangesPort` that a fake without pages never needs. */
export const NO_PAGES = { readPage: async () => undefined, getCachedPage: () => undefined };
