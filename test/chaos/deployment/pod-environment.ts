/** The environment of a pod's container, by the kubelet's rules. */
import type { Manifest } from "./helm.ts";

/** Key -> text. */
export type ReadSecret = (name: string) => Promise<Readonly<Record<string, string>>>;

/** `$(NAME)` stands for an earlier variable, and stays as it is if there is none. */
export function expandVariables(text: string, environment: Readonly<Record<string, string>>): string {
  return text.replace(/\$\$|\$\((\w+)\)/g, (whole, name?: string) => (name === undefined ? "$" : (environment[name] ?? whole)));
}

export async function resolveEnvironment(pod: Manifest, container: Manifest, readSecret: ReadSecret): Promise<Record<string, string>> {
  const environment: Record<string, string> = {};
  for (const { secretRef } of container.envFrom ?? []) Object.assign(environment, await readSecret(secretRef.name));
  for (const { name, value = "", valueFrom } of container.env ?? []) {
    const { fieldRef, secretKeyRef } = valueFrom ?? {};
    let text: string | undefined = expandVariables(value, environment);
    if (fieldRef !== undefined) text = readField(pod, fieldRef.fieldPath);
    if (secretKeyRef !== undefined) text = (await readSecret(secretKeyRef.name))[secretKeyRef.key];
    if (text === undefined) throw new Error(`the variable ${name} has no value`);
    environment[name] = text;
  }
  return environment;
}

export function readField(pod: Manifest, path: string): string | undefined {
  const [, map = "", key] = /^metadata\.(labels|annotations)\['(.+)'\]$/.exec(path) ?? [];
  const [part = "", field = ""] = path.split(".");
  return key === undefined ? pod[part]?.[field] : pod.metadata[map][key];
}
