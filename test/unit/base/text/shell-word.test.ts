import { expect, test } from "bun:test";
import { toShellWord } from "../../../../src/base/text/shell-word.ts";

test("bash reads each name back as one word, and none has a control character", () => {
  const names = ["plain", "", "a b", "it's", '"$(echo x)" `y`; z', "*", "~", "back\\slash", "line\nbreak's \\n", "\x1b[2J"];
  const words = names.map(toShellWord).join(" ");
  expect(words).not.toMatch(/\p{Cc}/u);
  const { stdout } = Bun.spawnSync(["bash", "-c", `printf '%s\\0' ${words}`]);
  expect(stdout.toString().split("\0").slice(0, -1)).toEqual(names);
});
