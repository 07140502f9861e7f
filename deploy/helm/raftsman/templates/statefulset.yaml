{{- $name := include "raftsman.name" . -}}
{{- $selector := include "raftsman.selector" . | fromYaml -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "raftsman.metadata" (list . "") | nindent 2 }}
  annotations:
    raftsman/fixed: {{ include "raftsman.fixed" . | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # No pod is ready before a majority of the controllers runs. Updates still take one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ merge dict $selector (.Values.podLabels | default dict) | toJson }}
      annotations:
        checksum/config: {{ include "raftsman.serverProperties" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: {{ not (empty .Values.rackLabel) }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- include "raftsman.pod" . | nindent 6 }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{ toJson . }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- else }}
      # Unlike spread constraints, this also works where machines have no zone.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector:
                  matchLabels: {{ toJson $selector }}
            {{- end }}
      {{- end }}
      {{- if .Values.storage.changeOwner }}
      {{- $user := required "storage.changeOwner needs podSecurityContext.runAsUser" .Values.podSecurityContext.runAsUser }}
      initContainers:
        - name: change-owner
          {{- include "raftsman.image" . | nindent 10 }}
          command: [/bin/chown, -hR, "{{ int $user }}", /var/lib/raftsman]
          resources: {{ toJson .Values.jobResources }}
          securityContext:
            runAsNonRoot: false
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL], add: [CHOWN, DAC_OVERRIDE]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/raftsman}
      {{- end }}
      containers:
        - name: raftsman
          command: [/usr/local/bin/raftsman, kubernetes, node, /etc/raftsman/server.properties]
          args:
            - --pod=$(POD_NAME)
            {{- include "raftsman.layout" . | nindent 12 }}
            {{- if .Values.external.enabled }}
            - --external-host={{ .Values.external.host | default "$(MACHINE_ADDRESS)" }}
            {{- if eq .Values.external.type "NodePort" }}
            - --first-node-port={{ .Values.external.firstNodePort }}
            {{- end }}
            {{- end }}
            {{- with .Values.rackLabel }}
            - --rack-label={{ . }}
            - --machine=$(MACHINE_NAME)
            {{- end }}
            {{- if .Values.users.existingSecret }}
            - --users=/etc/secrets/users
            {{- end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MACHINE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: MACHINE_ADDRESS, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            {{- with (.Values.bucket).existingSecret }}
            - {name: KAFKA_REMOTE_STORAGE_SECRET_KEY, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: secret-key}}}
            - name: KAFKA_REMOTE_STORAGE_ACCESS_KEY_ID
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: access-key-id, optional: true}}
            {{- end }}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            {{- range $port, $number := include "raftsman.ports" . | fromYaml }}
            - {name: {{ $port }}, containerPort: {{ $number }}}
            {{- end }}
            - {name: controller, containerPort: 9093}
            - {name: nodes, containerPort: 9094}
            {{- if .Values.external.enabled }}
            - {name: external, containerPort: 9095}
            {{- end }}
            - {name: metrics, containerPort: 8080}
          # An hour, to wait for the other controllers or to check large logs after a crash.
          startupProbe:
            httpGet: {path: /health, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /health, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          # An update stops the next pod once this one has caught up, and everybody can find its new address.
          readinessProbe:
            httpGet: {path: /ready, port: metrics}
            initialDelaySeconds: {{ .Values.dnsCacheSeconds }}
            periodSeconds: 2
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          {{- include "raftsman.container" . | nindent 10 }}
            - {name: data, mountPath: /var/lib/raftsman}
            - {name: tmp, mountPath: /tmp}
      volumes:
        {{- include "raftsman.volumes" (list . false) | nindent 8 }}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
