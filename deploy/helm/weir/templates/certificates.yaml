{{- if eq (include "weir.tlsSource" .) "certManager" }}
{{- range until (int .Values.tls.certManager.certificates) }}
{{- $pod := print (include "weir.name" $) "-" . }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $pod }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "weir.labels" $ | nindent 4 }}
spec:
  secretName: {{ $pod }}-tls
  issuerRef: {{ toJson $.Values.tls.certManager.issuerRef }}
  duration: {{ $.Values.tls.certManager.duration }}
  commonName: {{ $pod }}
  uris: ["weir://node/{{ $pod }}"]
  dnsNames: {{ concat (list (print $pod "." (include "weir.nodesHost" $)) "localhost") (include "weir.hosts" $ | fromJsonArray) | toJson }}
  ipAddresses: ["127.0.0.1", "::1"]
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
{{- end }}
{{- end }}
