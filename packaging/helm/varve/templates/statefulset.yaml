{{- range $use, $name := .Values.secrets }}
{{- if not (or $name $.Values.insecure) }}
{{- fail (printf "set secrets.%s to the name of a Secret, or set insecure=true for a test" $use) }}
{{- end }}
{{- end }}
{{- $scheme := ternary "HTTPS" "HTTP" (not (empty .Values.secrets.clientTls)) }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- /* The operator scales, and a rollback would restore a stored size, so its releases store none.
       If a release once did, it must go on: Helm would reset a field that disappears to 1. */}}
{{- $sized := or (not .Values.operator.enabled) (dig "metadata" "annotations" "varve.dev/sized-by-helm" "" $running) }}
{{- /* After an upgrade with --reuse-values, the values that the earlier chart lacked are absent. */}}
{{- $stopWait := hasKey .Values "stopWaitSeconds" | ternary .Values.stopWaitSeconds 86400 | int64 }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "varve.selector" . | nindent 4 }}
  {{- if $sized }}
  annotations: {varve.dev/sized-by-helm: "true"}
  {{- end }}
spec:
  {{- if not .Values.operator.enabled }}
  replicas: {{ .Values.replicas }}
  {{- else if $sized }}
  replicas: {{ $running.spec.replicas }}
  {{- end }}
  serviceName: {{ .Release.Name }}-nodes
  # No node is ready before a majority runs.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "varve.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "varve.selector" . | nindent 8 }}
      annotations:
        checksum/config: {{ toJson .Values.config | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "varve.podSecurity" . | nindent 6 }}
      serviceAccountName: {{ include "varve.serviceAccount" . }}
      automountServiceAccountToken: {{ (.Values.serviceAccount | default dict).mountToken | default false }}
      terminationGracePeriodSeconds: {{ add $stopWait 60 }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "varve.selector" . | fromYaml)) }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $apart }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, podAffinityTerm: {{ toJson $apart }}}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "varve.selector" . | nindent 14 }}
      containers:
        - name: varve
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- include "varve.containerSecurity" . | nindent 10 }}
          command:
            - sh
            - -c
            - |
              case $POD_NAME in *-[012]) origin=--peers ;; *) origin=--join ;; esac
              # [::] accepts IPv4 too, but cannot be bound on a machine without IPv6.
              case $POD_IPS in *:*) any='[::]' ;; *) any=0.0.0.0 ;; esac
              export VARVE_KAFKA_LISTEN="${VARVE_KAFKA_LISTEN:-$any:9092}"
              export VARVE_HTTP_LISTEN="${VARVE_HTTP_LISTEN:-$any:8080}"
              export VARVE_CLUSTER_LISTEN="${VARVE_CLUSTER_LISTEN:-$any:7400}"
              exec varve serve /var/lib/varve/data "$origin" {{ include "varve.founders" . }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IPS
              valueFrom: {fieldRef: {fieldPath: status.podIPs}}
            # Empty, and so ignored, unless Kubernetes copies the machine's zone to the pod.
            - name: VARVE_CLUSTER_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - {name: VARVE_CONFIG, value: /etc/varve/varve.json}
            - {name: VARVE_LOG_FORMAT, value: json}
            - {name: VARVE_INSECURE, value: {{ quote .Values.insecure }}}
            - {name: VARVE_KAFKA_ADVERTISE, value: "$(POD_NAME).{{ include "varve.domain" . }}"}
            - {name: VARVE_CLUSTER_ADVERTISE, value: "$(POD_NAME).{{ include "varve.domain" . }}:7400"}
            {{- include "varve.clusterTlsEnv" . | nindent 12 }}
            {{- if .Values.secrets.clientTls }}
            - {name: VARVE_TLS_CERTIFICATE, value: /secrets/clientTls/tls.crt}
            - {name: VARVE_TLS_KEY, value: /secrets/clientTls/tls.key}
            {{- else }}
            {{- $service := printf "%s.%s" .Release.Name .Release.Namespace }}
            {{- $pod := printf "$(POD_NAME).%s" (include "varve.domain" .) }}
            - name: VARVE_HTTP_HOSTS
              value: "{{ $service }},{{ $service }}.svc,{{ $service }}.svc.cluster.local,{{ $pod }},{{ $pod }}.cluster.local"
            {{- end }}
            {{- if .Values.secrets.adminPassword }}
            - {name: VARVE_AUTH_ADMIN_PASSWORD_FILE, value: /secrets/adminPassword/password}
            {{- end }}
            {{- /* Not in the ConfigMap, which pods of a release without this setting read too. */}}
            {{- if eq (toString .Values.autoUpgrade) "false" }}
            - {name: VARVE_CLUSTER_AUTO_UPGRADE, value: "false"}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: http, containerPort: 8080}
            - {name: cluster, containerPort: 7400}
          # A rolling update of Parallel pods ignores unready pods with lower numbers, and a hook that
          # fails prevents nothing. So this one waits for as long as the cluster may need the node.
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - |
                    self=$VARVE_CLUSTER_ADVERTISE nodes=$VARVE_CLUSTER_ADVERTISE,{{ include "varve.founders" . }}
                    flags='--timeout 15s{{ if .Values.insecure }} --insecure{{ end }}'
                    # A check that fails is no such answer: the other nodes may still be connected.
                    is_useless() {
                      varve node list "$self" --json $flags 2>&1 |
                        grep -q -e "$self is not ready" -e "\"$self\".*\"no-majority\"" && return
                      # DNS works and does not know this pod, so the release was uninstalled.
                      getent hosts kubernetes.default.svc && ! getent hosts "${self%:*}"
                    }
                    began=$(date +%s) needed=$(date +%s)
                    until varve node can-stop "$nodes" "$self" --reserve $flags; do
                      is_useless >/dev/null || needed=$(date +%s)
                      now=$(date +%s)
                      [ $((now - needed)) -lt 30 ] && [ $((now - began)) -lt {{ $stopWait }} ] || exit 1
                      sleep "1.$(date +%N)"
                    done
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 300
            terminationGracePeriodSeconds: 90
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 90
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
            # Not the StatefulSet's minReadySeconds: the disruption budget ignores that, and with
            # Parallel pods so do the rolling updates of many Kubernetes versions.
            successThreshold: {{ add1 (div (add .Values.minReadySeconds 4) 5) }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/varve}
            - {name: config, mountPath: /etc/varve, readOnly: true}
            {{- include "varve.secretMounts" . | nindent 12 }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ .Release.Name }}}
        {{- include "varve.secretVolumes" . | nindent 8 }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ quote .Values.storage.size }}}}
