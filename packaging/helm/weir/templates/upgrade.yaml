{{- /* The two Jobs around an upgrade. docs/kubernetes.md#upgrades describes them. */}}

{{- /* The argument has `root`, the Job's `task`, its `hooks`, and the `pod` and `container` fields that are its own. */}}
{{- define "weir.hookJob" -}}
{{- $ := .root -}}
{{- $rollout := $.Values.rollout | default dict -}}
{{- /* With the brokers' name, their Services and their disruption budget would select these pods. */}}
{{- $labels := merge (dict "app.kubernetes.io/name" (printf "weir-%s" .task)) (include "weir.labels" $ | fromYaml) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "weir.name" $ }}-{{ .task }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
  annotations:
    # A Job that has failed stays until the next upgrade, because its log has the reason.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- toYaml .hooks | nindent 4 }}
spec:
  backoffLimit: 3
  podFailurePolicy:
    rules:
      - { action: FailJob, onExitCodes: { operator: In, values: [2] } }
  template:
    metadata:
      # A Job with the sidecar of a service mesh would never end.
      labels: {{- merge dict $labels ($rollout.podLabels | default dict) (dict "sidecar.istio.io/inject" "false") | toYaml | nindent 8 }}
      annotations: {{- merge dict (.annotations | default dict) ($rollout.podAnnotations | default dict) (dict "linkerd.io/inject" "disabled") | toYaml | nindent 8 }}
    spec:
      {{- include "weir.jobPod" $ | nindent 6 }}
      {{- toYaml .pod | nindent 6 }}
      containers:
        - name: {{ .task }}
          {{- include "weir.image" $ | nindent 10 }}
          resources: {{- $rollout.resources | default (dict "requests" (dict "cpu" "50m" "memory" "128Mi") "limits" (dict "cpu" "1" "memory" "512Mi")) | toYaml | nindent 12 }}
          {{- toYaml .container | nindent 10 }}
{{- end }}

{{- $name := include "weir.name" . }}
{{- $rollout := .Values.rollout | default dict }}
{{- $tmp := dict "name" "tmp" "emptyDir" dict }}
{{- $tmpMount := dict "name" "tmp" "mountPath" "/tmp" }}

{{- if ne (toString $rollout.checkSettings) "false" }}
{{- /* Argo CD runs this hook also before the first sync, when the chart's own service account does not exist. */}}
{{- $account := .Values.serviceAccount.create | ternary "default" (include "weir.serviceAccountName" .) }}
---
{{ include "weir.hookJob" (dict "root" . "task" "check"
  "hooks" (dict "helm.sh/hook" "pre-upgrade")
  "annotations" (dict "weir/settings" (include "weir.properties" .))
  "pod" (dict "serviceAccountName" $account "automountServiceAccountToken" false "volumes" (list $tmp (include "weir.settingsVolume" . | fromYaml)))
  "container" (dict
    "args" (list "bash" "-c" (.Files.Get "files/check-settings.sh") "check" "/weir" "/etc/weir/settings/weir.properties")
    "volumeMounts" (list $tmpMount (dict "name" "settings" "mountPath" "/etc/weir/settings" "readOnly" true)))) }}
{{- end }}

{{- if include "weir.hasRollout" . }}
{{- $account := printf "%s-rollout" $name }}
{{- $metadata := dict "name" $account "namespace" .Release.Namespace "labels" (include "weir.labels" . | fromYaml) }}
{{- $pods := list }}
{{- range $workload := include "weir.workloads" . | fromJsonArray }}
{{- range include "weir.mostReplicas" $ | int | max 1 | int | until }}
{{- $pods = append $pods (printf "%s-%d" $workload.name .) }}
{{- end }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- toYaml $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- toYaml $metadata | nindent 2 }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], verbs: [list] }
  - { apiGroups: [""], resources: [pods], verbs: [list] }
  - { apiGroups: [""], resources: [pods/eviction], verbs: [create], resourceNames: {{ toJson $pods }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- toYaml $metadata | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }} }
subjects:
  - { kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote .Release.Namespace }} }
---
apiVersion: v1
kind: ConfigMap
metadata: {{- toYaml $metadata | nindent 2 }}
data: {{- (.Files.Glob "files/*.ts").AsConfig | nindent 2 }}
---
{{- /* Argo CD would take post-upgrade for PostSync, which waits for healthy pods. A pod with a bad setting would then never be replaced. */}}
{{ include "weir.hookJob" (dict "root" . "task" "rollout"
  "hooks" (dict "helm.sh/hook" "post-upgrade,post-rollback" "argocd.argoproj.io/hook" "Sync" "argocd.argoproj.io/hook-delete-policy" "BeforeHookCreation,HookSucceeded")
  "pod" (dict "serviceAccountName" $account "automountServiceAccountToken" true "volumes" (list $tmp (dict "name" "program" "configMap" (dict "name" $account))))
  "container" (dict
    "args" (list "/etc/weir/rollout/rollout.ts" (printf "app.kubernetes.io/name=weir,app.kubernetes.io/instance=%s" .Release.Name) ($rollout.podSeconds | default 600 | int | toString))
    "env" (list (dict "name" "BUN_BE_BUN" "value" "1"))
    "volumeMounts" (list $tmpMount (dict "name" "program" "mountPath" "/etc/weir/rollout" "readOnly" true)))) }}
{{- end }}
