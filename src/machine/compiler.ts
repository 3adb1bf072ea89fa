/** Controls how soon the JIT compiles JavaScript to machine code (docs/decisions/0021-the-start-loads-and-compiles-little.md). */

/**
 * During the broker's start, the JIT compiles a function only after this many times the usual number of executions. The loops of a long WAL
 * recovery still reach that threshold quickly.
 */
const START_SCALE = 8;

/** Makes the JIT compiler wait longer during the broker's start. Most of that code runs once, so compiling it costs more than it saves. */
export function deferCompiling(): void {
  Bun.unsafe.setJITPolicy(START_SCALE);
}

export function resumeCompiling(): void {
  Bun.unsafe.setJITPolicy(1);
}
