{{- $name := include "roost.name" . }}
{{- $replicas := int .Values.replicas }}
{{- /* `helm upgrade --set` forgets the earlier values, and would take voters away unasked. */}}
{{- $running := int (dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace $name)) }}
{{- if gt $running $replicas }}
{{- fail (printf "%s has %d servers, and replicas is %d: --set replicas=%d. To shrink, first remove the members and use kubectl scale; see operate/Containers.md" $name $running $replicas $running) }}
{{- end }}
{{- $production := .Values.production | default false }}
{{- $tlsSecrets := .Values.tlsSecrets | default false }}
{{- if and $tlsSecrets (not $production) }}
{{- fail "tlsSecrets needs production: true; see secure/OwnCA.md" }}
{{- end }}
{{- $probed := ternary "port: 8501, scheme: HTTPS" "port: 8500" $production }}
{{- /* A single server can never stop safely, and proxies have no other to turn to. */}}
{{- $drain := ternary (int .Values.drainSeconds) 0 (gt $replicas 1) }}
{{- $safeStop := ternary (int .Values.safeStopSeconds) 0 (gt $replicas 1) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: "{{ $name }}"}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ $replicas }}
  podManagementPolicy: Parallel     # the default waits for the first pod, which is never ready alone
  selector: {matchLabels: {app: "{{ $name }}"}}
  template:
    metadata:
      labels: {{ merge (dict "app" $name) .Values.podLabels | toJson }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      terminationGracePeriodSeconds: {{ add 30 $drain $safeStop }}
      automountServiceAccountToken: false
      enableServiceLinks: false     # their variables would look like Roost's settings
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "priorityClassName" "tolerations" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      affinity: {{- include "roost.affinity" . | nindent 8 }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{- include "roost.topologySpreadConstraints" $ | nindent 8 }}
      {{- end }}
      containers:
        - name: roost
          image: {{ required "name Roost's image with --set image=REGISTRY/roost:TAG" .Values.image | quote }}
          args:
            - --bootstrap-expect={{ $replicas }}
            - --retry-join={{ $name }}-peers:8300
            - --advertise=$(POD_IP)
            {{- if $production }}
            - --config=/run/production/$(POD_NAME)/roost.json
            {{- if $tlsSecrets }}
            - --tls-ca=/run/production/$(POD_NAME)/program-ca.pem
            - --tls-peer-ca=/run/production/$(POD_NAME)/roost-ca.pem
            {{- else }}
            - --tls-ca=/run/production/$(POD_NAME)/roost-ca.pem
            {{- end }}
            - --tls-cert=/run/production/$(POD_NAME)/server.pem
            - --tls-key=/run/production/$(POD_NAME)/server-key.pem
            {{- else }}
            - --peer-key-file=/run/peer-key/peer.key
            {{- end }}
            {{- if or $production .Values.offsiteSecret }}
            - --backup-directory=/var/lib/roost/backups
            {{- end }}
            - --data-dir=/var/lib/roost/data    # the volume's top is root's, and often readable by all
            {{- range .Values.args }}
            - {{ toJson . }}
            {{- end }}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            {{- if $production }}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # For the safe stop, and for commands in the pod.
            - {name: CONSUL_HTTP_ADDR, value: "https://127.0.0.1:8501"}
            - {name: CONSUL_CACERT, value: /run/production/$(POD_NAME)/roost-ca.pem}
            - {name: CONSUL_HTTP_TOKEN_FILE, value: /run/production/$(POD_NAME)/status.token}
            {{- end }}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            {{- if $production }}
            - {name: zookeeper, containerPort: 2281}
            - {name: https, containerPort: 8501}
            {{- else }}
            - {name: zookeeper, containerPort: 2181}
            - {name: http, containerPort: 8500}
            {{- end }}
            - {name: peer, containerPort: 8300}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          {{- with .Values.resources }}
          resources: {{ toJson . }}
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/roost}
            {{- if $production }}
            - {name: production, mountPath: /run/production, readOnly: true}
            {{- else }}
            - {name: peer-key, mountPath: /run/peer-key, readOnly: true}
            {{- end }}
            {{- range .Values.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
          startupProbe:             # recovery of much data takes time
            httpGet: {path: /livez, {{ $probed -}} }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet: {path: /livez, {{ $probed -}} }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, {{ $probed -}} }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          {{- if $safeStop }}
          lifecycle:
            preStop:
              exec:
                command:
                  - timeout
                  - "{{ add $drain $safeStop }}"
                  - sh
                  - -c
                  - |
                    # Proxies drop the pod meanwhile. It comes first, so that the answer below is fresh.
                    sleep {{ $drain }}
                    # Exit code 1: the others are no quorum without this server. An election fails for a moment.
                    failures=0
                    until roost raft can-stop "$(uname -n)"; do
                      if [ $? = 1 ]; then failures=0; else failures=$((failures + 1)); fi
                      [ $failures -lt 5 ] || exit 0
                      sleep 1
                    done
          {{- else if $drain }}
          lifecycle: {preStop: {exec: {command: [sleep, "{{ $drain }}"]}}}
          {{- end }}
        {{- if .Values.offsiteSecret }}
        {{- include "roost.offsite" . | nindent 8 }}
        {{- end }}
      volumes:
        {{- if $production }}
        # A StatefulSet cannot give each pod a Secret of its own, so each gets all, in folders.
        - name: production
          projected:
            defaultMode: 0440
            sources:
              {{- range $ordinal := until $replicas }}
              - secret:
                  name: {{ $name }}-{{ $ordinal }}
                  items:
                    {{- $own := ternary (list "program-ca.pem") (list "server.pem" "server-key.pem") $tlsSecrets }}
                    {{- range concat (list "roost.json" "roost-ca.pem") $own (list "status.token") }}
                    - {key: {{ . }}, path: {{ $name }}-{{ $ordinal }}/{{ . -}} }
                    {{- end }}
              {{- if $tlsSecrets }}
              - secret:
                  name: {{ $name }}-{{ $ordinal }}-tls
                  items:
                    - {key: tls.crt, path: {{ $name }}-{{ $ordinal }}/server.pem}
                    - {key: tls.key, path: {{ $name }}-{{ $ordinal }}/server-key.pem}
              {{- end }}
              {{- end }}
        {{- else }}
        - name: peer-key
          secret: {secretName: "{{ include "roost.peerKeySecret" . }}", defaultMode: 0440}
        {{- end }}
        {{- range .Values.volumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ quote .Values.storageSize }}}}
