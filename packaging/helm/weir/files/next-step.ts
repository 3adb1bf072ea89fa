/**
 * Which pod a rollout replaces next. The answer follows from the present state of the StatefulSets and the pods, so a rollout that was interrupted goes on
 * where it was, and two rollouts at once choose the same pod.
 */

export interface StatefulSet {
  readonly metadata: { readonly name: string; readonly generation: number };
  readonly spec: { readonly replicas: number };
  readonly status: { readonly observedGeneration?: number; readonly updateRevision?: string; readonly availableReplicas?: number };
}

interface ContainerState {
  readonly running?: object;
  readonly waiting?: { readonly reason?: string };
  readonly terminated?: { readonly exitCode: number; readonly message?: string };
}

interface ContainerStatus {
  readonly state?: ContainerState;
  readonly lastState?: ContainerState;
}

export interface Pod {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly deletionTimestamp?: string;
    readonly ownerReferences?: readonly { readonly name: string }[];
  };
  readonly spec?: { readonly containers: readonly { readonly readinessProbe?: { readonly httpGet?: { readonly scheme?: string } } }[] };
  readonly status: {
    readonly podIP?: string;
    readonly phase?: string;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
    readonly containerStatuses?: readonly ContainerStatus[];
  };
}

export type Step =
  { readonly kind: "done" } | { readonly kind: "replace"; readonly pod: Pod } | { readonly kind: "wait" | "fail"; readonly reason: string };

/** The exit code of a broker whose configuration is wrong. Another start would not help. */
const WRONG_CONFIGURATION = 2;

export const isReady = ({ status }: Pod): boolean =>
  status.conditions?.some((each) => each.type === "Ready" && each.status === "True") === true;
const isOf = (set: StatefulSet, pod: Pod): boolean => pod.metadata.ownerReferences?.[0]?.name === set.metadata.name;
const listContainers = ({ status }: Pod) => [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])];
const wait = (reason: string): Step => ({ kind: "wait", reason });

/** `problems`: by name, the pods that are ready and fail /readyz?strict, as in an outage of the bucket. They count as not ready. */
export function chooseStep(sets: readonly StatefulSet[], pods: readonly Pod[], problems: ReadonlyMap<string, string>): Step {
  const ending = pods.find(({ metadata }) => metadata.deletionTimestamp !== undefined);
  if (ending !== undefined) return wait(`${ending.metadata.name} is stopping`);
  const outdated: Pod[] = [];
  const updated: Pod[] = [];
  for (const set of sets) {
    const { metadata, spec, status } = set;
    const own = pods.filter((pod) => isOf(set, pod));
    if (status.observedGeneration !== metadata.generation) return wait(`Kubernetes has not seen the change of ${metadata.name} yet`);
    if (own.length !== spec.replicas) return wait(`${metadata.name} has ${own.length} of ${spec.replicas} pods`);
    for (const pod of own) (pod.metadata.labels["controller-revision-hash"] === status.updateRevision ? updated : outdated).push(pod);
  }

  const unready = updated.find((pod) => !isReady(pod));
  if (unready !== undefined) return judgeUnready(unready);
  const impaired = updated.find(({ metadata }) => problems.has(metadata.name))?.metadata.name;
  if (impaired !== undefined) return wait(`${impaired} has a problem: ${problems.get(impaired)}`);
  const young = sets.find((set) => (set.status.availableReplicas ?? 0) < pods.filter((pod) => isOf(set, pod) && isReady(pod)).length);
  if (young !== undefined) return wait(`a pod of ${young.metadata.name} has not been ready for minReadySeconds yet`);
  // A pod that is not ready goes first. It may be the one at which an earlier upgrade has stopped.
  // The upgrade may also be the remedy for a problem, such as expired credentials.
  const pod = outdated.find((each) => !isReady(each)) ?? outdated.find(({ metadata }) => problems.has(metadata.name)) ?? outdated[0];
  return pod === undefined ? { kind: "done" } : { kind: "replace", pod };
}

function judgeUnready(pod: Pod): Step {
  const { name } = pod.metadata;
  const stopped = listContainers(pod).filter(({ state }) => state?.running === undefined);
  const ends = stopped.map(({ state, lastState }) => state?.terminated ?? lastState?.terminated);
  const refusal = ends.find((end) => end?.exitCode === WRONG_CONFIGURATION);
  if (refusal !== undefined) return { kind: "fail", reason: `${name} does not start: ${refusal.message?.trim() ?? "see its log"}` };
  const cause = stopped.find(({ state }) => state?.waiting !== undefined)?.state?.waiting?.reason ?? pod.status.phase;
  return wait(`${name} is not ready (${cause})`);
}
