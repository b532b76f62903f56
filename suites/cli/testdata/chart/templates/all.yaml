{{- $name := .Release.Name }}
{{- $scheme := ternary "http" "https" .Values.global.tlsDisable }}
{{- $labels := print "component: server, app.kubernetes.io/instance: " $name }}
{{- with .Values.server }}
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $name }}-config}
data: {extraconfig-from-values.hcl: {{ tpl .ha.raft.config $ | toJson }}}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}-internal}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: { {{ $labels }} }, ports: [{port: 8200}]}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}-active}
spec:
  publishNotReadyAddresses: {{ .service.publishNotReadyAddresses }}
  selector: {vault-active: "true", {{ $labels }}}
  ports: [{port: 8200}]
{{- if .ha.disruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ $name }}}
spec: {maxUnavailable: 1, selector: {matchLabels: { {{ $labels }} }}}
{{- end }}
{{- if .networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: {{ $name }}}
spec: {podSelector: {}, ingress: {{ toJson .networkPolicy.ingress }}, egress: {{ toJson .networkPolicy.egress }}}
{{- end }}
{{- if .serviceAccount.serviceDiscovery.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: {{ $name }}-discovery-role}
rules: [{apiGroups: [""], resources: [pods], verbs: [get, list, patch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: {{ $name }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-discovery-role}
subjects: [{kind: ServiceAccount, name: {{ $name }}}]
{{- end }}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: {{ $name }}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}}
spec:
  replicas: {{ .ha.replicas }}
  serviceName: {{ $name }}-internal
  podManagementPolicy: Parallel
  selector: {matchLabels: { {{ $labels }} }}
  {{- if .dataStorage.enabled }}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {resources: {requests: {storage: {{ .dataStorage.size }}}}}}]
  {{- end }}
  template:
    metadata: {labels: { {{ $labels }} }}
    spec:
      serviceAccountName: {{ $name }}
      {{- range $key, $value := pick . "affinity" "nodeSelector" "tolerations" "topologySpreadConstraints" }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      securityContext: {{ .statefulSet.securityContext.pod | default (dict "runAsNonRoot" true "runAsUser" 100) | toJson }}
      volumes: [{{ range .volumes }}{{ toJson . }}, {{ end }}{name: config, configMap: {name: {{ $name }}-config}}]
      containers:
        - name: vault
          image: hashicorp/vault:2.0.4
          command: [vault, server, -config=/vault/config]
          securityContext: {{ .statefulSet.securityContext.container | default (dict "allowPrivilegeEscalation" false) | toJson }}
          {{- with .postStart }}
          lifecycle: {postStart: {exec: {command: {{ toJson . }}}}}
          {{- end }}
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: VAULT_K8S_POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: VAULT_K8S_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: VAULT_ADDR, value: "{{ $scheme }}://127.0.0.1:8200"}
            - {name: VAULT_API_ADDR, value: "{{ .ha.apiAddr | default (print $scheme "://$(POD_IP):8200") }}"}
            - {name: VAULT_CLUSTER_ADDR, value: "https://$(VAULT_K8S_POD_NAME).{{ $name }}-internal:8201"}
            {{- range $key, $value := .extraEnvironmentVars }}
            - {name: {{ $key }}, value: {{ quote $value }}}
            {{- end }}
          {{- if .readinessProbe.path }}
          readinessProbe: {httpGet: {scheme: {{ upper $scheme }}, port: 8200, path: {{ quote .readinessProbe.path }}}}
          {{- else }}
          readinessProbe: {exec: {command: [vault, status, -tls-skip-verify]}}
          {{- end }}
          volumeMounts:
            - {name: config, mountPath: /vault/config}
            {{- if .dataStorage.enabled }}
            - {name: data, mountPath: /vault/data}
            {{- end }}
            {{- range .volumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range .extraContainers }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
