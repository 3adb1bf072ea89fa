/** Environment variables of the test's own process. */

/** Undefined removes a variable. Disposing restores the former values. */
export function setVariables(variables: Readonly<Record<string, string | undefined>>): Disposable {
  const before = Object.fromEntries(Object.keys(variables).map((name) => [name, process.env[name]]));
  assign(variables);
  return { [Symbol.dispose]: () => assign(before) };
}

function assign(variables: Readonly<Record<string, string | undefined>>): void {
  for (const [name, value] of Object.entries(variables)) {
    // The runtime's fetch notices an assignment, but not a deletion.
    process.env[name] = value ?? "";
    if (value === undefined) delete process.env[name];
  }
}
