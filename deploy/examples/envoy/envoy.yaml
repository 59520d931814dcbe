# Envoy before a service on port 8000, asking weir at 127.0.0.1:7070 for each request:
#
#   envoy -c envoy.yaml
#
# It needs Envoy 1.36 or later, and docs/envoy.md has policies for it. For nodes with TLS and credentials, remove
# the word #secure and the space behind it from the lines that begin with it, and put in Envoy's key.
static_resources:
  listeners:
    - name: site
      address: {socket_address: {address: 0.0.0.0, port_value: 8080}}
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: site
                use_remote_address: true    # the client is who connects, not who X-Forwarded-For names
                http_filters:
                  - name: envoy.filters.http.ratelimit
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
                      domain: edge
                      timeout: 1s                 # for all attempts together
                      # false: requests pass while no node answers; true: they are refused with 500.
                      failure_mode_deny: false
                      # A request has one of two descriptors: its key, or its address if it has no key.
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
                            - {key: weir-check-id, value: "%UNIQUE_ID%"}    # a repeated call counts once; never use a client's header
                            - {key: x-envoy-retriable-header-names, value: weir-undecided}    # sent by a starting node
                            #secure - {key: authorization, value: Bearer weir_...}
                          # A call that meets a dead, silent or starting node goes to another. A refusal for overload does not.
                          retry_policy:
                            retry_on: connect-failure,refused-stream,reset,retriable-headers
                            num_retries: 2
                            # max_interval is also the timeout of each attempt. Keep it above the nodes' forward_timeout.
                            retry_back_off: {base_interval: 0.001s, max_interval: 0.4s}
                            host_selection_retry_max_attempts: 3
                            retry_host_predicate:
                              - name: previous
                                typed_config: {"@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate}
                  # Some servers read x_api_key or x.api.key as x-api-key, and gunicorn removes script_name from the path.
                  - name: remove-aliases
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.header_mutation.v3.HeaderMutation
                      mutations:
                        request_mutations:
                          - remove_on_match: {key_matcher: {safe_regex: {regex: "x[^a-z0-9-]api[^a-z0-9]key|x-api[^a-z0-9-]key"}}}
                          - remove: script_name
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
                route_config:
                  virtual_hosts:
                    - name: site
                      domains: ["*"]
                      # Envoy counts only the first of two keys, so the service must not get the second.
                      # A request without a key gets an empty one.
                      request_headers_to_add:
                        - {header: {key: x-api-key, value: "%REQ(x-api-key)%"}, append_action: OVERWRITE_IF_EXISTS, keep_empty_value: true}
                      routes: [{match: {prefix: /}, route: {cluster: service}}]
  clusters:
    - name: service
      type: STRICT_DNS
      load_assignment:
        cluster_name: service
        endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 8000}}}}]}]
    - name: weir
      type: STRICT_DNS
      connect_timeout: 0.25s
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config: {http2_protocol_options: {}}
      # Name every node here: any of them answers for all keys.
      load_assignment:
        cluster_name: weir
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 7070}}}
      circuit_breakers: {thresholds: [{max_retries: 1024}]}    # by default, only three calls at a time are retried
      # While no node is ready, all are asked: a node without a quorum still denies spent keys.
      common_lb_config: {healthy_panic_threshold: {value: 1}}
      health_checks:
        - grpc_health_check: {service_name: ratelimit}
          interval: 1s
          no_traffic_interval: 1s
          timeout: 0.5s
          unhealthy_threshold: 2
          healthy_threshold: 1
      # Failed connections eject a node sooner. Refusals for overload do not, since its load would go to the others.
      outlier_detection:
        split_external_local_origin_errors: true
        consecutive_local_origin_failure: 3
        enforcing_consecutive_5xx: 0
        enforcing_success_rate: 0
        base_ejection_time: 2s
        interval: 1s
        max_ejection_percent: 50
      #secure transport_socket:
      #secure   name: envoy.transport_sockets.tls
      #secure   typed_config:
      #secure     "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
      #secure     common_tls_context:
      #secure       alpn_protocols: [h2]    # gRPC servers close connections without it
      #secure       validation_context:
      #secure         trusted_ca: {filename: /etc/weir/ca.crt}
      #secure         # One name for all nodes; weir cert node always adds this one.
      #secure         match_typed_subject_alt_names: [{san_type: DNS, matcher: {exact: localhost}}]
