import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { escapeOutput, renderJson, renderTable } from "../../../src/cli/output.ts";

test("tables align, JSON keeps offsets exact", () => {
  expect(
    renderTable(
      ["a", "n"],
      [
        ["x", 1],
        ["long", 22n],
      ],
    ),
  ).toBe("A      N\nx      1\nlong  22\n");
  expect(renderJson({ small: 5n, large: 2n ** 60n })).toBe('{"small":5,"large":"1152921504606846976"}\n');
});

test("a group's name cannot forge a row or command the terminal", () => {
  expect(renderTable(["group"], [["é\nb\x1b[2J"]])).toBe("GROUP\né\\x0ab\\x1b[2J\n");
});

test("any output loses its control characters, and JSON keeps its value", () => {
  expect(escapeOutput("a\tb\n\x1b[2J\r\x07\x9b")).toBe("a\tb\n\\x1b[2J\\x0d\\x07\\u009b");
  const name = "\\\x9b\x1b\x7f";
  expect(JSON.parse(escapeOutput(renderJson({ name })))).toEqual({ name });
});

test("no command writes past the files that escape its output", () => {
  const folder = `${import.meta.dir}/../../../src/cli`;
  const writes = (path: string) =>
    /\b(?:std(?:out|err)\.write|console\.\w+|writeSync)\(|Bun\.std(?:out|err)/.test(readFileSync(`${folder}/${path}`, "utf8"));
  // The two questions have fixed words.
  const expected = ["confirm.ts", "remote/access/password-input.ts", "status-line.ts", "stdout.ts", "terminal.ts"];
  expect([...new Bun.Glob("**/*.ts").scanSync(folder)].filter(writes).sort()).toEqual(expected);
});

test("columns line up behind wide characters, emoji and combining marks", () => {
  const names = ["订单服务", "👨‍👩‍👧", "e\u0301", "abc"];
  const rows = names.map((name) => [name, "x"]);
  expect(renderTable(["group", "state"], rows)).toBe(
    `GROUP     STATE\n${names[0]}  x\n${names[1]}        x\n${names[2]}         x\nabc       x\n`,
  );
});
