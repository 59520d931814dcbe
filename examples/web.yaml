# Limits for a web site, by what an access log knows of a request. Try them on yesterday's:
#
#   weir simulate -f examples/web.yaml /var/log/nginx/access.log
#
# The attributes are client_ip, method, path, host, user_agent and referer; requests through
# weir proxy and the other proxies of docs/proxies.md have the first four.
domain: web
policies:
  - name: per-address                   # everyone: a page a second, twenty at once
    key: [client_ip]
    limits:
      - {name: pace, algorithm: token_bucket, rate: 1/s, burst: 20}
  - name: login                         # guessing passwords is slow work
    routes: ["POST /login/**"]
    key: [client_ip]
    partition_mode: balanced
    limits:
      - {name: tries, algorithm: sliding_log, rate: 10/1h}
  - name: search                        # what costs the server most, for all together
    routes: [/search/**]
    key: []
    limits:
      - {name: all, algorithm: sliding_window, rate: 120/1m}
