{{- $name := include "gregor.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-headless
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "gregor.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  # Nodes must reach each other in order to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "gregor.selectorLabels" . | nindent 4 }}
  ports:
    - {name: tcp-client, port: 9092, targetPort: client}
    - {name: tcp-controller, port: 9093, targetPort: controller}
    - {name: tcp-internal, port: 9094, targetPort: internal}
    - {name: http, port: 9644, targetPort: http}
    {{- with include "gregor.registryScheme" . }}
    - {name: {{ . }}-registry, port: 8081, targetPort: registry}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "gregor.labels" . | nindent 4 }}
    app.kubernetes.io/component: bootstrap
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector: {{- include "gregor.selectorLabels" . | nindent 4 }}
  ports:
    - {name: tcp-client, port: 9092, targetPort: client}
    {{- if (include "gregor.security" . | fromYaml).hasTwins }}
    - {name: tcp-client2, port: 9192, targetPort: 9192}
    {{- end }}
    {{- with include "gregor.registryScheme" . }}
    - {name: {{ . }}-registry, port: 8081, targetPort: registry}
    {{- end }}
