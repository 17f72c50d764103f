{{- include "ringlog.checks" . }}
{{- $kind := include "ringlog.kind" . }}
{{- $stopWait := eq $kind "single" | ternary 0 (include "ringlog.stopWaitSeconds" . | int) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "ringlog.name" . }}
  labels: {{- include "ringlog.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "ringlog.name" . }}-brokers
  replicas: {{ int .Values.brokers }}
  ordinals:
    start: {{ int .Values.firstNodeId }}
  # A new cluster begins only once its three controllers are up. After an outage, no pod is ready without a majority of them.
  podManagementPolicy: Parallel
  {{- if ne $kind "single" }}
  minReadySeconds: {{ int .Values.minReadySeconds }}
  {{- end }}
  selector:
    matchLabels: {{- include "ringlog.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "ringlog.labels" . | nindent 8 }}
      annotations:
        checksum/settings: {{ include "ringlog.properties" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      # The variables for a service named ringlog or kafka would look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add $stopWait 120 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: {{ .Values.seccomp.type }}
          {{- if eq .Values.seccomp.type "Localhost" }}
          localhostProfile: {{ .Values.seccomp.localhostProfile }}
          {{- end }}
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity:
        {{- with .Values.affinity }}{{ toYaml . | nindent 8 }}{{ else }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "ringlog.selector" . | nindent 18 }}
        {{- end }}
      containers:
        - name: ringlog
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: RINGLOG_NODE_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            - name: RINGLOG_CORES
              # The kubelet rounds it up.
              valueFrom: { resourceFieldRef: { resource: limits.cpu } }
            # With this prefix, a variable RINGLOG_ADVERTISED_LISTENERS overrides it.
            - name: KAFKA_ADVERTISED_LISTENERS
              value: {{ .Values.protocol }}://$(POD_NAME).{{ include "ringlog.domain" . }}:9092
            {{- if eq $kind "cluster" }}
            - name: RINGLOG_CONFIG
              value: /etc/ringlog/node-$(RINGLOG_NODE_ID).properties
            {{- end }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          envFrom: {{ toJson .Values.envFrom }}
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: admin, containerPort: 9644 }
            {{- if eq $kind "cluster" }}
            - { name: controller, containerPort: 9093 }
            {{- end }}
          {{- if eq $kind "single" }}
          # Allows an hour for the recovery after a crash.
          startupProbe:
            httpGet: { path: /health/ready, port: admin }
            periodSeconds: 2
            failureThreshold: 1800
          {{- else }}
          # An update goes on when the pod is ready, and so only once it is in all its ISRs and has its vote. The kubelet asks this
          # only after a start, so a pod that falls behind later stays ready. Allows a day to copy a lost disk.
          startupProbe:
            exec: { command: [ringlog, check, --caught-up] }
            periodSeconds: 5
            timeoutSeconds: 120
            failureThreshold: 17280
          {{- end }}
          {{- if $stopWait }}
          # An update does not look at the pods that it has not reached, and one of them may be down.
          lifecycle:
            preStop:
              exec: { command: [ringlog, check, --wait-to-stop, {{ quote $stopWait }}] }
          {{- end }}
          readinessProbe:
            httpGet: { path: /health/ready, port: admin }
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { path: /health/live, port: admin }
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: { cpu: {{ .Values.cores | quote }}, memory: {{ .Values.memory | quote }} }
            limits: { cpu: {{ .Values.cores | quote }}, memory: {{ .Values.memory | quote }} }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/ringlog }
            - { name: settings, mountPath: /etc/ringlog, readOnly: true }
            {{- with .Values.volumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: settings
          configMap:
            name: {{ include "ringlog.name" . }}
        {{- with .Values.volumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
