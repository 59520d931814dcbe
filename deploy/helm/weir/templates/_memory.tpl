{{/* A size of weir or a quantity of Kubernetes in MiB, rounded down. The schema allows these units alone. */}}
{{- define "weir.mib" -}}
{{- $bytes := dict "MiB" 1048576 "Mi" 1048576 "GiB" 1073741824 "Gi" 1073741824 "M" 1000000 "G" 1000000000 -}}
{{- divf (mulf (regexFind "^[0-9.]+" .) (get $bytes (regexFind "[A-Za-z]+$" .))) 1048576 | int64 -}}
{{- end -}}

{{/* The MiB that a container needs: Go's limit as weir serve sets it, and 64 for what Go does not count. */}}
{{- define "weir.neededMiB" -}}
{{- with .Values.settings -}}
{{- $watch := include "weir.mib" .watch_memory -}}
{{- $detection := min 64 (max 16 $watch) -}}
{{- add (include "weir.mib" .bucket_memory) (include "weir.mib" .request_memory) $watch $detection 192 64 -}}
{{- end -}}
{{- end -}}

{{- define "weir.resources" -}}
{{- $all := merge (deepCopy (.Values.resources | default dict)) (dict "limits" (dict "memory" (print (include "weir.neededMiB" .) "Mi"))) -}}
{{- merge $all (dict "requests" (dict "memory" $all.limits.memory)) | toYaml -}}
{{- end -}}
