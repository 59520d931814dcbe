# Adds a second rate limit filter, which asks weir, to the listener http of the Gateway eg in the namespace default.
# Envoy Gateway needs extensionApis.enableEnvoyPatchPolicy. envoy.yaml explains the settings, and has those for TLS and a key.
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {name: weir, namespace: default}
spec:
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: eg}
  type: JSONPatch
  jsonPatches:
    - type: type.googleapis.com/envoy.config.listener.v3.Listener
      name: default/eg/http
      operation:
        op: add
        # For HTTPS, the path begins with /filter_chains/0.
        path: /default_filter_chain/filters/0/typed_config/http_filters/0
        value:
          name: weir # not the name of Envoy Gateway's own filter, whose settings for routes would replace rate_limits
          typed_config:
            "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
            domain: edge
            timeout: 1s
            rate_limits:
              - actions: [{request_headers: {header_name: x-api-key, descriptor_key: api_key}}]
              - actions:
                  - header_value_match:
                      descriptor_value: no_key
                      expect_match: false
                      headers: [{name: x-api-key, present_match: true}]
                  - remote_address: {}
            rate_limit_service:
              transport_api_version: V3
              grpc_service:
                envoy_grpc: {cluster_name: weir}
                initial_metadata:
                  - {key: weir-check-id, value: "%UNIQUE_ID%"} # a repeated call counts once
                  - {key: x-envoy-retriable-header-names, value: weir-undecided}
                retry_policy:
                  retry_on: connect-failure,refused-stream,reset,retriable-headers
                  num_retries: 2
                  retry_back_off: {base_interval: 0.001s, max_interval: 0.4s}
                  host_selection_retry_max_attempts: 3
                  retry_host_predicate:
                    - name: previous
                      typed_config: {"@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
    - type: type.googleapis.com/envoy.config.route.v3.RouteConfiguration
      name: default/eg/http
      operation:
        op: add
        path: /request_headers_to_add
        value: [{header: {key: x-api-key, value: "%REQ(x-api-key)%"}, append_action: OVERWRITE_IF_EXISTS, keep_empty_value: true}]
    - type: type.googleapis.com/envoy.config.cluster.v3.Cluster
      name: weir
      operation:
        op: add
        path: ""
        value:
          name: weir
          type: STRICT_DNS
          connect_timeout: 0.25s
          typed_extension_protocol_options:
            envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
              "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
              explicit_http_config: {http2_protocol_options: {}}
          # The headless Service of the Helm chart, so that Envoy sees each node, also while it is not ready.
          load_assignment:
            cluster_name: weir
            endpoints:
              - lb_endpoints:
                  - endpoint: {address: {socket_address: {address: weir-nodes.weir.svc.cluster.local, port_value: 7070}}}
          circuit_breakers: {thresholds: [{max_retries: 1024}]}
          common_lb_config: {healthy_panic_threshold: {value: 1}}
          health_checks:
            - {grpc_health_check: {service_name: ratelimit}, interval: 1s, no_traffic_interval: 1s, timeout: 0.5s, unhealthy_threshold: 2, healthy_threshold: 1}
    - type: type.googleapis.com/envoy.config.listener.v3.Listener
      name: default/eg/http
      operation:
        op: add
        path: /default_filter_chain/filters/0/typed_config/http_filters/0 # as in the first patch
        value:
          name: remove-aliases
          typed_config:
            "@type": type.googleapis.com/envoy.extensions.filters.http.header_mutation.v3.HeaderMutation
            mutations:
              request_mutations:
                - remove_on_match: {key_matcher: {safe_regex: {regex: "x[^a-z0-9-]api[^a-z0-9]key|x-api[^a-z0-9-]key"}}}
                - remove: script_name
