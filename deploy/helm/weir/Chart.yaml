apiVersion: v2
name: weir
description: A clustered rate limiter with no central store
type: application
version: 0.1.0
kubeVersion: ">=1.30.0-0" # for the sleep before a pod stops, which needs no shell
home: https://github.com/weir-io/weir
keywords: [rate-limit, envoy]
