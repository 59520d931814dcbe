domain: site
policies:
  - name: plan
    key: [org]
    limits: [{algorithm: fixed_window, rate: 3/month, zone: Europe/Berlin, anchor: {day: 15}}]
  - name: machine-day
    key: [machine]
    limits: [{algorithm: fixed_window, rate: 3/day, zone: Europe/Berlin, anchor: {hour: "03:00"}}]
  - name: team-week
    key: [team]
    limits: [{algorithm: fixed_window, rate: 3/week, zone: Europe/Berlin, anchor: {weekday: sun}}]
