/** The types of `cargo.mjs`. */

/** The options that every build of the addons has. */
export function listCargoOptions(): string[];

/** The run of cargo that builds the broker's addon, or both addons, for this machine alone. */
export function describeLocalBuild(scope: "broker" | "both"): { args: string[]; environment: Record<string, string> };
