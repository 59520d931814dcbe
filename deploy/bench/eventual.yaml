# The policies of BenchmarkEventual. The limits by key are never reached.
domain: bench
policies:
  - {name: per-key, key: [key], limits: [{algorithm: sliding_window, rate: 1_000_000/m}]}
---
domain: eventual
policies:
  - {name: per-key, key: [key], consistency: eventual, limits: [{algorithm: sliding_window, rate: 1_000_000/m}]}
  - {name: steady, key: [steady], consistency: eventual, limits: [{algorithm: sliding_log, rate: 100/h}]}
  - {name: flood, key: [flood], consistency: eventual, limits: [{algorithm: sliding_log, rate: 1000/h}]}
  - {name: modest, key: [modest], consistency: eventual, limits: [{algorithm: sliding_window, rate: 100/s}]}
