# The policy of regions.yml: each client has one quota for all regions together.
domain: shop
policies:
  - name: quota
    global: true
    key: [client]
    limits: [{algorithm: fixed_window, rate: 1000/month}]
