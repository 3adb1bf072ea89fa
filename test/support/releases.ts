/**
 * Lists Weir's published releases, each with the newest version of the cluster's metadata format that it reads (its format level).
 * docs/upgrade.md has the same table.
 *
 * A release raises the format level by at most one. So all features of the next release that store something new share one level, which is
 * the last one here plus 1.
 */

export interface Release {
  readonly version: string;
  readonly commit: string;
  /** The newest version of the cluster's metadata format that this release can read. */
  readonly formatLevel: number;
}

export const RELEASES: readonly Release[] = [
  { version: "0.1.0", commit: "7466fd34", formatLevel: 1 },
  { version: "0.1.1", commit: "df883b91", formatLevel: 5 },
  { version: "0.1.2", commit: "fabe7f39", formatLevel: 10 },
  { version: "0.1.3", commit: "22e5ba6a", formatLevel: 15 },
  { version: "0.2.0", commit: "a0c06d0e", formatLevel: 16 },
  { version: "0.3.0", commit: "6f9a63ef", formatLevel: 17 },
  { version: "0.4.0", commit: "ca43525f", formatLevel: 17 },
  { version: "0.5.0", commit: "f647b2c6", formatLevel: 17 },
  { version: "0.6.0", commit: "3575c8fe", formatLevel: 18 },
  { version: "0.7.0", commit: "4b77713a", formatLevel: 19 },
];
