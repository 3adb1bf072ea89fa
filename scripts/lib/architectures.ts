/** The targets of a build, with their names in Rust and in Debian. */
export interface Architecture {
  readonly triple: string;
  readonly debian: string;
}

export const architectures: Readonly<Record<string, Architecture>> = {
  "linux-x64": { triple: "x86_64-unknown-linux-gnu", debian: "amd64" },
  "linux-arm64": { triple: "aarch64-unknown-linux-gnu", debian: "arm64" },
};

export const host = `linux-${process.arch}`;
