/** The lag in the routes for groups. */

export const toText = (value: bigint | null): string | null => (value === null ? null : String(value));
