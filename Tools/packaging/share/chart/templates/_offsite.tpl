{{/*
The container that copies the backups. A pod is ready only while all its containers run, so this one
starts without its Secret, outlives every failure, and has a probe that warns but never restarts it.
*/}}
{{- define "roost.offsite" -}}
- name: offsite
  image: {{ quote .Values.image }}
  command:
    - sh
    - -c
    - |
      trap exit TERM
      while true; do
        /usr/share/roost/offsite copy /var/lib/roost/backups && touch /var/tmp/copied &
        wait
        sleep 300 &
        wait
      done
  envFrom: [{secretRef: {name: {{ quote .Values.offsiteSecret }}, optional: true}}]
  env: [{name: RESTIC_CACHE_DIR, value: /var/tmp/cache}]
  securityContext:
    allowPrivilegeEscalation: false
    capabilities: {drop: [ALL]}
  resources: {requests: {cpu: 10m, memory: 128Mi}}
  volumeMounts: [{name: data, mountPath: /var/lib/roost}]
  livenessProbe:
    exec:
      command:
        - sh
        - -c
        - find /var/tmp/copied -mmin -20 2>/dev/null | grep -q . || ! echo "no copy to S3 has succeeded in 20 minutes"
    initialDelaySeconds: 1200
    periodSeconds: 60
    timeoutSeconds: 5
    failureThreshold: 2147483647
{{- end }}
