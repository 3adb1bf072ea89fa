/** The only place that reads the variables of this process. */
export type Environment = Readonly<Record<string, string | undefined>>;

const hidden: Record<string, string | undefined> = {};

/** Removes an environment variable, so that the runtime and its libraries do not see it. `readProcessEnvironment` still reports it. */
export function hideVariable(name: string): void {
  if (process.env[name] === undefined) return;
  hidden[name] = process.env[name];
  delete process.env[name];
}

export function readProcessEnvironment(): Environment {
  return { ...process.env, ...hidden };
}
