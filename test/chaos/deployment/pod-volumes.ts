/** The volumes of a pod, as the kubelet provides them. */
import { chmodSync, chownSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ControlPlane } from "./control-plane.ts";
import type { Manifest } from "./helm.ts";
import { readField } from "./pod-environment.ts";

type Files = Record<string, string>;

const findNamespace = ({ metadata }: Manifest): string => `/api/v1/namespaces/${metadata.namespace}`;

export async function readSecret(plane: ControlPlane, pod: Manifest, name: string): Promise<Files> {
  const { data } = await plane.ask("GET", `${findNamespace(pod)}/secrets/${name}`);
  return Object.fromEntries(Object.entries<string>(data).map(([key, text]) => [key, Buffer.from(text, "base64").toString()]));
}

/** Name -> its folder below `parent`, or the device of a claim. Another call brings the files up to date. */
export async function syncVolumes(plane: ControlPlane, pod: Manifest, parent: string): Promise<ReadonlyMap<string, string>> {
  const places = new Map<string, string>();
  for (const volume of pod.spec.volumes) {
    const { name, emptyDir, configMap, secret, downwardAPI, projected, persistentVolumeClaim } = volume;
    if (persistentVolumeClaim !== undefined) {
      const claim = await plane.ask("GET", `${findNamespace(pod)}/persistentvolumeclaims/${persistentVolumeClaim.claimName}`);
      places.set(name, (await plane.ask("GET", `/api/v1/persistentvolumes/${claim.spec.volumeName}`)).spec.local.path);
      continue;
    }
    const folder = join(parent, `volume-${name}`);
    mkdirSync(folder, { recursive: true });
    places.set(name, folder);
    if (emptyDir !== undefined) chmodSync(folder, 0o777);
    for (const [key, text] of Object.entries(await readFiles(plane, pod, volume))) {
      const path = join(folder, "..new");
      writeFileSync(path, text, { mode: (secret ?? configMap ?? downwardAPI ?? projected).defaultMode });
      chownSync(path, 0, pod.spec.securityContext.fsGroup ?? 0);
      renameSync(path, join(folder, key));
    }
  }
  return places;
}

async function readFiles(plane: ControlPlane, pod: Manifest, { configMap, secret, downwardAPI, projected }: Manifest): Promise<Files> {
  if (secret !== undefined) return readSecret(plane, pod, secret.secretName);
  if (configMap !== undefined) return (await plane.ask("GET", `${findNamespace(pod)}/configmaps/${configMap.name}`)).data;
  if (downwardAPI !== undefined) {
    return Object.fromEntries(downwardAPI.items.map(({ path, fieldRef }: Manifest) => [path, readField(pod, fieldRef.fieldPath)]));
  }
  if (projected === undefined) return {};
  // The only projected volume is the one that Kubernetes adds for the service account.
  const { status } = await plane.ask("POST", `${findNamespace(pod)}/serviceaccounts/${pod.spec.serviceAccountName}/token`, { spec: {} });
  return { token: status.token, "ca.crt": plane.readCertificate(), namespace: pod.metadata.namespace };
}
