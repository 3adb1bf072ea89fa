/** The CloudFormation template, and the user data that it gives an instance. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryRoot } from "../../support/tools.ts";
import type { Manifest } from "./helm.ts";

export const template = Bun.YAML.parse(readFileSync(join(repositoryRoot, "packaging", "aws", "weir-cluster.yaml"), "utf8")) as Manifest;

type References = Readonly<Record<string, string>>;

/** The value of an expression in a stack. `references` has resources, their attributes, and the parameters that have no default. */
export function evaluate(expression: Manifest | string, references: References): unknown {
  const of = (each: Manifest | string): unknown => evaluate(each, references);
  const find = (name: string): string => {
    const value = references[name] ?? template.Parameters[name]?.Default;
    if (value === undefined) throw new Error(`the template refers to ${name}, which has no value`);
    return value;
  };
  if (typeof expression !== "object") return expression;
  if (Array.isArray(expression)) return expression.map(of).filter((each) => each !== undefined);
  const [[name, operand] = []] = Object.entries(expression);
  const functions: Readonly<Record<string, () => unknown>> = {
    Ref: () => (operand === "AWS::NoValue" ? undefined : find(operand)),
    Condition: () => of(template.Conditions[operand]),
    "Fn::GetAtt": () => find(operand.join(".")),
    "Fn::FindInMap": () => template.Mappings[operand[0]][of(operand[1]) as string][operand[2]],
    "Fn::Contains": () => (of(operand[0]) as string).split(",").includes(operand[1]),
    "Fn::If": () => of(operand[of({ Condition: operand[0] }) ? 1 : 2]),
    "Fn::Not": () => !of(operand[0]),
    "Fn::And": () => operand.every(of),
    "Fn::Or": () => operand.some(of),
    "Fn::Equals": () => of(operand[0]) === of(operand[1]),
    "Fn::Select": () => (of(operand[1]) as string[])[operand[0]],
    "Fn::Split": () => (of(operand[1]) as string).split(operand[0]),
    "Fn::Sub": () => {
      const [text, own = {}] = [operand].flat();
      return text.replace(/\$\{(.*?)\}/g, (_: string, key: string) => (key in own ? of(own[key]) : find(key)));
    },
  };
  const call = functions[name ?? ""];
  return call === undefined ? Object.fromEntries(Object.entries(expression).map(([key, value]) => [key, of(value)])) : call();
}

export function renderUserData(references: References): string {
  return evaluate(template.Resources.LaunchTemplate.Properties.LaunchTemplateData.UserData["Fn::Base64"], references) as string;
}
