# Every rule and number of release v0.4.0.
domain: shop
policies: [{name: all, key: [], limits: unlimited}]
detect:
  stolen-passwords: {min_accounts: 1, min_mean_rate: 1, min_failed: 1, min_only_logins: 1}
  flood: {min_rate: 1, min_client_rate: 1, min_times_domain: 1, min_times_usual: 1, max_identified: 1, min_same_paths: 1, max_internal: 1, max_crowd: 1}
  heavy-flood: {min_rate: 1, min_client_rate: 1, min_times_domain: 1, max_missing: 1, min_times_usual: 1, max_identified: 1, max_crowd: 1}
  ignored-denials: {min_rate: 1, min_denied: 1, min_times_domain: 1, min_times_usual: 1}
  overload: {min_rate: 1, min_errors: 1, min_times_domain: 1, min_times_usual: 1, min_same_paths: 1, max_crowd: 1}
  runaway-client: {min_rate: 1, min_client_rate: 1, max_within_limit: 1, min_times_domain: 1, min_times_usual: 1, min_same_paths: 1, min_one_endpoint: 1, max_writes: 1, max_internal: 1}
  botnet: {min_rate: 1, min_times_domain: 1, min_per_client: 1, min_new_clients: 1, min_strangers: 1, min_usual_recognised: 1, min_same_paths: 1, max_internal: 1, max_crowd: 1}
  failed-logins: {min_logins: 1, min_failed: 1, min_only_logins: 1}
  repeated-logins: {min_seconds: 1, max_succeeded: 1, max_errors: 1, max_crowd: 1, max_usual_logins: 1, min_logins: 1, min_only_logins: 1}
  surge: {min_rate: 1, max_writes: 1, min_per_client: 1, min_new_clients: 1, min_times_domain: 1, min_times_usual: 1, min_strangers: 1, min_same_paths: 1, max_internal: 1, max_crowd: 1}
  write-surge: {min_writes: 1, min_rate: 1, min_usual_recognised: 1, min_per_client: 1, min_new_clients: 1, min_times_domain: 1, min_times_usual: 1, min_strangers: 1, min_same_paths: 1, max_internal: 1, max_crowd: 1}
  wide-surge: {min_rate: 1, min_times_domain: 1, min_new_clients: 1, min_strangers: 1, min_one_endpoint: 1, min_same_paths: 1, max_internal: 1, max_crowd: 1}
  scanner: {min_pages: 1, min_missing: 1, min_variety: 1}
  many-keys: {min_keys: 1, min_users_per_address: 1, min_requests: 1, min_new_keys: 1, min_one_endpoint: 1, max_writes: 1}
  keys-in-turn: {min_keys: 1, min_in_turn: 1, min_requests: 1, min_mean_rate: 1, min_new_keys: 1, min_one_endpoint: 1, max_writes: 1, max_internal: 1}
  scraper: {min_pages: 1, min_per_client: 1, min_variety: 1, min_content: 1, min_mean_rate: 1, min_usual_recognised: 1, min_strangers: 1, max_internal: 1}
  form-abuse: {min_requests: 1, min_forms: 1, min_usual_recognised: 1, min_strangers: 1, max_internal: 1, max_crowd: 1}
  slow-drip: {min_requests: 1, min_per_client: 1, min_seconds: 1, min_browsers: 1, min_usual_assets: 1, min_one_endpoint: 1, max_internal: 1, max_crowd: 1}
  busy-client: {min_client_rate: 1, min_times_domain: 1, min_times_usual: 1}
