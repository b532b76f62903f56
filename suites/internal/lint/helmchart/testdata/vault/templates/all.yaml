---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
data:
  vault.hcl: |
    disable_mlock = true
    {{- tpl .Values.server.config . | nindent 4 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
spec:
  replicas: {{ required "set server.replicas" .Values.server.replicas }}
  selector: {matchLabels: {app: vault}}
  template:
    metadata: {labels: {app: vault}}
    spec:
      affinity: {{ .Values.server.affinity | nindent 8 }}
      containers:
        - name: vault
          image: hashicorp/vault:{{ .Values.server.tag }}
          args: [server{{ if .Values.server.dev.enabled }}, -dev{{ end }}]
          {{- if .Values.server.livenessProbe.enabled }}
          livenessProbe: {tcpSocket: {port: 8200}}
          {{- end }}
          env:
            {{- range $name, $value := .Values.server.env }}
            - name: {{ $name }}
              value: {{ quote $value }}
            {{- end }}
          volumeMounts: [{name: config, mountPath: /vault/config}]
      volumes: [{name: config, configMap: {name: {{ .Release.Name }}}}]
