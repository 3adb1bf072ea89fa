/** The tests that may be skipped in CI. Any other skip fails `npm test -- --no-skips`, and so `.ci/run`. */

export interface AllowedSkip {
  readonly file: string;
  /** How the test's title begins. */
  readonly title: string;
  readonly reason: string;
}

export const ALLOWED_SKIPS: readonly AllowedSkip[] = [
  {
    file: "test/unit/storage/wal/native-wal-device.test.ts",
    title: "a file that this user may not write is denied",
    reason: "CI runs as root, who may write every file.",
  },
];
