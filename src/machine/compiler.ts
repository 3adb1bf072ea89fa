/** How soon the runtime compiles JavaScript to machine code (docs/decisions/0021-the-start-loads-and-compiles-little.md). */

/**
 * During the broker's start, a function must run this many times more often than usual before it is compiled. The loops of a long recovery
 * still reach that number at once.
 */
const START_SCALE = 8;

/** Makes the JIT compiler wait longer during the broker's start. Most of that code runs once, so compiling it costs more than it saves. */
export function deferCompiling(): void {
  Bun.unsafe.setJITPolicy(START_SCALE);
}

export function resumeCompiling(): void {
  Bun.unsafe.setJITPolicy(1);
}
