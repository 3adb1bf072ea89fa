/** How soon the runtime compiles JavaScript to machine code (docs/decisions/0021-the-start-loads-and-compiles-little.md). */

/** The factor for the number of runs before a function is compiled. The loops of a long recovery still reach that number at once. */
const START_SCALE = 8;

/** Most code of a start runs once, so compiling it costs more than it saves. */
export function deferCompiling(): void {
  Bun.unsafe.setJITPolicy(START_SCALE);
}

export function resumeCompiling(): void {
  Bun.unsafe.setJITPolicy(1);
}
