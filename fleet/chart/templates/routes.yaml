{{- $e := .Values.edge }}
{{- $ports := dict "edge" (ternary 8080 443 (empty $e.tlsSecret)) "edge-api" 8070 "federation" 80 }}
{{- range $service, $values := dict "edge" $e "edge-api" $e.api "federation" .Values.federation }}
{{- $part := trimSuffix "-api" $service }}
{{- $backend := print (include "barrage.name" $) "-" $service }}
{{- with $values.ingress }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
{{ include "barrage.metadata" (dict "root" $ "part" $part "name" $service "labels" .labels "annotations" .annotations) }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if .tlsSecret }}
  tls: [{hosts: [{{ quote .host }}], secretName: {{ quote .tlsSecret }}}]
  {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: {{ $backend }}, port: {number: {{ get $ports $service }}}}}}
{{- end }}
{{- with $values.route }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
{{ include "barrage.metadata" (dict "root" $ "part" $part "name" $service "labels" .labels "annotations" .annotations) }}
spec:
  parentRefs: {{ toJson .parentRefs }}
  hostnames: [{{ quote .host }}]
  rules:
    - matches: [{path: {type: PathPrefix, value: /}}]
      backendRefs: [{group: "", kind: Service, name: {{ $backend }}, port: {{ get $ports $service }}, weight: 1}]
{{- end }}
{{- end }}
