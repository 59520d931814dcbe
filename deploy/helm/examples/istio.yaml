# Istio's ingress gateway asks the release weir in the namespace weir, with a client certificate as its credential.
# Make the certificate and its principal first; docs/envoy.md has policies for the domain edge.
#
#   weir cert client --dir certs --name gateway
#   weir auth put gateway --role limiter --domain edge
#   kubectl -n istio-system create secret generic weir-gateway \
#       --from-file=tls.crt=certs/gateway.crt --from-file=tls.key=certs/gateway.key --from-file=certs/ca.crt
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata:
  name: weir
  namespace: istio-system
spec:
  host: weir.weir.svc.cluster.local
  exportTo: ["."]
  trafficPolicy:
    # Failed connections eject a node. Refusals for overload do not, since its load would go to the others.
    outlierDetection:
      splitExternalLocalOriginErrors: true
      consecutiveLocalOriginFailures: 3
      consecutive5xxErrors: 0
      interval: 1s
      baseEjectionTime: 2s
      maxEjectionPercent: 50
    tls:
      mode: MUTUAL
      credentialName: weir-gateway
      sni: weir.weir.svc.cluster.local
      subjectAltNames: [weir.weir.svc.cluster.local]
---
apiVersion: networking.istio.io/v1alpha3
kind: EnvoyFilter
metadata:
  name: weir
  namespace: istio-system
spec:
  workloadSelector:
    # This must be a label of the gateway's pods, or no limit applies and nothing says so. Istio's chart gives it to
    # the release istio-ingress; istioctl gives istio: ingressgateway. All objects belong in the gateway's namespace.
    labels: {istio: ingress}
  configPatches:
    - applyTo: HTTP_FILTER
      match:
        context: GATEWAY
        listener:
          filterChain:
            filter:
              name: envoy.filters.network.http_connection_manager
              subFilter: {name: envoy.filters.http.router}
      patch:
        operation: INSERT_BEFORE
        value:
          name: envoy.filters.http.ratelimit
          typed_config:
            "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
            domain: edge
            timeout: 1s # for all attempts together
            failure_mode_deny: false # requests pass if the call fails
            rate_limit_service:
              transport_api_version: V3
              grpc_service:
                envoy_grpc:
                  cluster_name: outbound|7070||weir.weir.svc.cluster.local
                  authority: weir.weir.svc.cluster.local
                initial_metadata:
                  - {key: weir-check-id, value: "%UNIQUE_ID%"} # a repeated call counts once
                  - {key: x-envoy-retriable-header-names, value: weir-undecided} # sent by a starting node
                # A call that meets a dead, silent or starting node goes to another. max_interval is also the timeout of each attempt.
                retry_policy:
                  retry_on: connect-failure,refused-stream,reset,retriable-headers
                  num_retries: 2
                  retry_back_off: {base_interval: 0.001s, max_interval: 0.4s}
                  host_selection_retry_max_attempts: 3
                  retry_host_predicate:
                    - name: previous
                      typed_config: {"@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
    - applyTo: VIRTUAL_HOST
      match:
        context: GATEWAY
      patch:
        operation: MERGE
        value:
          # Envoy counts only the first of two keys, so the service must not get the second.
          request_headers_to_add:
            - {header: {key: x-api-key, value: "%REQ(x-api-key)%"}, append_action: OVERWRITE_IF_EXISTS, keep_empty_value: true}
          # PHP and Rack read these names as x-api-key, and gunicorn removes script_name from the path.
          request_headers_to_remove:
            [x-api_key, x-api.key, x_api-key, x_api_key, x_api.key, x.api-key, x.api_key, x.api.key, script_name]
          rate_limits:
            # A request has one of two descriptors: its key, or its address if it has no key.
            - actions: [{request_headers: {header_name: x-api-key, descriptor_key: api_key}}]
            - actions:
                - header_value_match:
                    descriptor_value: no_key
                    expect_match: false
                    headers: [{name: x-api-key, present_match: true}]
                - remote_address: {}
