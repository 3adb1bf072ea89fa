import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseEnvironmentFile, SERVICE } from "../../../../src/cli/service/packaged-service.ts";
import { repositoryRoot } from "../../../support/tools.ts";

test("the names are those of the packaged unit", () => {
  const lines = readFileSync(join(repositoryRoot, "packaging/systemd", SERVICE.unit), "utf8").split("\n");
  expect(lines).toContain(`ExecStart=/usr/bin/weir start --config ${SERVICE.configFile}`);
  expect(lines).toContain(`EnvironmentFile=-${SERVICE.environmentFile}`);
  expect(lines).toContain(`WorkingDirectory=${SERVICE.folder}`);
  expect(lines).toContain(`UnsetEnvironment=${SERVICE.unsetVariables.join(" ")}`);
});

test.each<[string, Record<string, string>]>([
  ["A=1\n\n  B = two words  \r\nA=3", { A: "3", B: "two words" }],
  ["# A=1\n; B=2\nexport C=3\nD\nE=", { E: "" }],
  ["A=a=b#c $HOME it's", { A: "a=b#c $HOME it's" }],
  ['A=\'one\nB=\\two\'\nC="\\"\\$\\n"', { A: "one\nB=\\two", C: '"$\\n' }],
  ["A=one\\\ntwo\\\\", { A: "onetwo\\" }],
])("the environment file %p is read as systemd reads it", (text, variables) => {
  expect(parseEnvironmentFile(text)).toEqual(variables);
});
